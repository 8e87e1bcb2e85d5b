package cloud

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"rekindle/test/fake/faults"
)

// Fault pairs an effect with the requests it applies to. Empty fields match everything:
//
//	cloud.Fault{Service: "ec2", Action: "DescribeTags", Count: 3, Do: cloud.Throttle}
//	cloud.Fault{Service: "imds", Instance: id, Until: start.Add(20 * time.Second), Do: cloud.Reset}
//	cloud.Fault{Service: "imds", Path: "/latest/meta-data/tags/*", Do: cloud.LateTags(time.Minute)}
type Fault struct {
	Service  string // imds, ec2, autoscaling, sts, ssm, kms, route53
	Action   string // DescribeTags; for imds GetToken or Get
	Path     string // URL path; a trailing * matches any suffix
	Instance string // the calling instance

	Skip        int       // matching requests to let through first
	Count       int       // maximum number of hits; 0: no limit
	From        time.Time // by the cloud's clock
	Until       time.Time
	Probability float64 // chance of hitting a matching request; 0 means always

	Do Effect
}

// Effect is what a fault does. Effects on the same request combine; if several would end the request, the first wins.
type Effect struct {
	kind   kind
	delay  time.Duration
	size   int
	answer *otherwise
}

// otherwise is a canned response that replaces the service's.
type otherwise struct {
	status  int
	headers http.Header
	body    string
}

type kind string

const (
	none         kind = ""
	throttle     kind = "throttle"
	deny         kind = "deny"
	serverError  kind = "server error"
	unavailable  kind = "unavailable"
	connReset    kind = "reset"
	blackHole    kind = "black hole"
	emptyPage    kind = "empty page"
	pageSize     kind = "page size"
	latency      kind = "latency"
	lateTags     kind = "late tags"
	lateKey      kind = "late key"
	lateInstance kind = "late instances"
	lateEnd      kind = "late ends"
	expireTokens kind = "expire tokens"
	otherAnswer  kind = "answer"
)

var (
	// Throttle answers as an overloaded API does: RequestLimitExceeded, Throttling, ThrottlingException; IMDS 503.
	Throttle = Effect{kind: throttle}
	// Deny answers as IAM does: UnauthorizedOperation, AccessDenied, AccessDeniedException; IMDS 403.
	Deny = Effect{kind: deny}
	// ServerError answers 500.
	ServerError = Effect{kind: serverError}
	// Unavailable answers 503.
	Unavailable = Effect{kind: unavailable}
	// Reset closes the connection with a TCP RST, without an answer.
	Reset = Effect{kind: connReset}
	// BlackHole never answers; the connection stays open until either side closes it.
	BlackHole = Effect{kind: blackHole}
	// EmptyPage makes a listing return no items but a next-page token. Use it with a Count.
	EmptyPage = Effect{kind: emptyPage}
)

// Latency delays the answer.
func Latency(d time.Duration) Effect { return Effect{kind: latency, delay: d} }

// PageSize limits listings to n items per page, regardless of the requested size.
func PageSize(n int) Effect { return Effect{kind: pageSize, size: n} }

// LateTags hides the tags of instances that were launched less than d ago: from DescribeTags, DescribeInstances or
// IMDS, as Service and Action select.
func LateTags(d time.Duration) Effect { return Effect{kind: lateTags, delay: d} }

// LateKey makes IMDS answer 404 for the fault's Path on instances that were launched less than d ago.
func LateKey(d time.Duration) Effect { return Effect{kind: lateKey, delay: d} }

// LateInstances simulates EC2's eventual consistency by hiding instances launched less than d ago. They are not listed, and a lookup by id
// returns InvalidInstanceID.NotFound, as it does for instances terminated long ago.
func LateInstances(d time.Duration) Effect { return Effect{kind: lateInstance, delay: d} }

// LateEnds simulates stale EC2 responses: instances terminated less than d ago still appear as running.
func LateEnds(d time.Duration) Effect { return Effect{kind: lateEnd, delay: d} }

// ExpireTokens makes new IMDS tokens expire after d, regardless of their advertised TTL.
func ExpireTokens(d time.Duration) Effect { return Effect{kind: expireTokens, delay: d} }

// Answer sends an arbitrary response regardless of caller or signature, as a proxy, captive portal or impostor might. headers alternates
// names and values. IMDS does not support it.
func Answer(status int, body string, headers ...string) Effect {
	h := http.Header{}
	for i := 0; i+1 < len(headers); i += 2 {
		h.Add(headers[i], headers[i+1])
	}
	return Effect{kind: otherAnswer, answer: &otherwise{status, h, body}}
}

// Redirect answers 302.
func Redirect(url string) Effect { return Answer(http.StatusFound, "", "Location", url) }

// answered returns the first canned response among effects, or nil.
func answered(effects []Effect) *otherwise {
	for _, e := range effects {
		if e.answer != nil {
			return e.answer
		}
	}
	return nil
}

func (o *otherwise) write(w http.ResponseWriter) {
	maps.Copy(w.Header(), o.headers)
	w.WriteHeader(o.status)
	_, _ = io.WriteString(w, o.body) // the client may be gone
}

func (e Effect) String() string {
	switch e.kind {
	case otherAnswer:
		return fmt.Sprintf("%s %d", e.kind, e.answer.status)
	case pageSize:
		return fmt.Sprintf("%s %d", e.kind, e.size)
	case latency, lateTags, lateKey, lateInstance, lateEnd, expireTokens:
		return fmt.Sprintf("%s %v", e.kind, e.delay)
	default:
		return string(e.kind)
	}
}

// ends reports whether the effect prevents the normal response.
func (e Effect) ends() bool {
	return slices.Contains([]kind{throttle, deny, serverError, unavailable, connReset, blackHole, otherAnswer}, e.kind)
}

// Faults is a cloud's set of active faults.
type Faults = faults.Set[Fault]

// Odds implements faults.Fault.
func (f Fault) Odds() faults.Odds {
	return faults.Odds{Skip: f.Skip, Count: f.Count, Probability: f.Probability}
}

// effectsOn returns the effects for a request. Once a fault ends the request, later ones that would end it are not consumed.
func (c *Cloud) effectsOn(r Request) (effects []Effect) {
	now := c.now()
	ends := func(f Fault) bool { return f.Do.ends() }
	concerns := func(f Fault, hit []Fault) bool {
		return f.concerns(r, now) && (!ends(f) || !slices.ContainsFunc(hit, ends))
	}

	for _, f := range c.faults.Match(concerns) {
		effects = append(effects, f.Do)
	}
	return effects
}

func (f Fault) concerns(r Request, now time.Time) bool {
	switch {
	case f.Service != "" && f.Service != r.Service,
		f.Action != "" && f.Action != r.Action,
		f.Instance != "" && f.Instance != r.Instance,
		now.Before(f.From),
		!f.Until.IsZero() && !now.Before(f.Until):
		return false
	}
	return faults.MatchPath(f.Path, r.Path)
}
