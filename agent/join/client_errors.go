package join

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"

	"rekindle/agent/status/reasons"
)

// maxRetryAfter caps Retry-After. The master's value is only an estimate, and 2,000 nodes retrying twice a minute cost it almost nothing.
const maxRetryAfter = 15 * time.Second

// maxShown limits the number of masters listed in a message.
const maxShown = 5

var (
	errUnreached = errors.New("no master answered")
	errNoMaster  = errors.New("no master is known")
)

// localError is a failure on this node, which trying another master cannot fix.
type localError struct {
	what string
	err  error
}

func (e *localError) Error() string { return e.what + ": " + e.err.Error() }
func (e *localError) Unwrap() error { return e.err }

// refusedError is a refusal received from a master.
type refusedError struct {
	Refusal
	code  int
	after time.Duration // Retry-After
}

func (r *refusedError) Error() string { return "refused: " + string(r.Reason) + ": " + r.Message }

// parseRefusal parses an error response. A response without a reason did not come from a join server.
func parseRefusal(response *http.Response, data []byte) error {
	r := &refusedError{code: response.StatusCode}
	if err := json.Unmarshal(data, &r.Refusal); err != nil || r.Reason == "" {
		return fmt.Errorf("it answered %d but is not a join server", response.StatusCode)
	}
	r.Reason, r.Message = Reason(oneLine(string(r.Reason), 40)), oneLine(r.Message, 300)
	if seconds, err := strconv.Atoi(response.Header.Get("Retry-After")); err == nil && seconds > 0 {
		r.after = time.Duration(min(seconds, int(maxRetryAfter/time.Second))) * time.Second
	}
	return r
}

// oneLine sanitises and truncates untrusted text for logs and the console.
func oneLine(text string, most int) string {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, " "))
	if runes := []rune(text); len(runes) > most {
		text = string(runes[:most]) + "..."
	}
	return text
}

// Failure kinds, which determine the backoff.
const (
	kindUnreachable = "unreached"
	kindBusy        = "busy"
	kindRefused     = "refused"
)

// kindOf returns the kind of a round's failure and the minimum delay that the master requested.
func kindOf(err error) (kind string, least time.Duration) {
	r, ok := errors.AsType[*refusedError](err)
	switch {
	case !ok:
		return kindUnreachable, 0
	case r.Reason == Busy || r.code >= 500:
		return kindBusy, r.after
	case r.Reason == BadNonce || r.Reason == Replayed:
		return kindUnreachable, r.after // the master restarted between the requests; the node is not at fault
	}
	return kindRefused, r.after
}

// summary explains in one line why there are no certificates yet.
func (s *joinSession) summary() string {
	switch {
	case s.localErr != nil:
		return s.localErr.what + ": " + reasons.Message(s.localErr.err)
	case len(s.candidates) == 0:
		return errNoMaster.Error()
	}
	var each []string
	for _, address := range s.candidates {
		if err := s.lastErr[address]; err != nil {
			each = append(each, address+": "+err.Error())
		}
	}
	if more := len(each) - maxShown; more > 0 {
		each = append(each[:maxShown], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(each, "; ")
}

// finalError returns the error for Join when ctx is done.
func (s *joinSession) finalError(ctx context.Context) error {
	ended := context.Cause(ctx)
	if errors.Is(ended, context.Canceled) {
		return fmt.Errorf("join: %w", ended)
	}
	reason, hint := s.diagnose()
	return reasons.Fail(reason, hint, fmt.Errorf("join: %w: %s", ended, cmp.Or(s.summary(), errUnreached.Error())))
}

// diagnose returns the reason and hint to report while the node has no certificates. It uses the most informative failure.
func (s *joinSession) diagnose() (reasons.Reason, string) {
	if s.localErr != nil {
		reason, hint := reasons.Of(s.localErr)
		if reason == reasons.Unknown {
			return reasons.JoinUnreachable, "a local error prevented the request: see journalctl -u rekindle"
		}
		return reason, hint
	}
	if len(s.candidates) == 0 {
		return reasons.JoinUnreachable,
			"start a master: it announces itself in discovery/seeds.json of the store; or name one in discovery.masters"
	}
	var hint string
	best := 0
	for _, address := range s.candidates {
		if text, rank := hintFor(s.lastErr[address]); rank > best {
			hint, best = text, rank
		}
	}
	if best == rankRefused {
		return reasons.JoinRefused, hint
	}
	return reasons.JoinUnreachable, cmp.Or(hint, reasons.JoinUnreachable.Hint())
}

// The ranks of failures, from the least to the most informative.
const (
	rankBusy = iota + 1
	rankHandshake
	rankRefused
)

// hintFor returns the hint for a master's failure and its rank, which is 0 if there is no hint.
func hintFor(err error) (hint string, rank int) {
	r, ok := errors.AsType[*refusedError](err)
	kind, _ := kindOf(err)
	switch {
	case ok && kind == kindRefused:
		return cmp.Or(hints[r.Reason], reasons.JoinRefused.Hint()), rankRefused
	case ok:
		return hints[r.Reason], rankBusy
	}
	if _, ok := errors.AsType[*clockError](err); ok {
		return hints[Late], rankHandshake
	}
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	_, other := errors.AsType[x509.HostnameError](err)
	if unknown || other {
		return "that address is not a master of this cluster, or the cluster's CA was replaced: look at " +
			"discovery/seeds.json and discovery.masters", rankHandshake
	}
	return "", 0
}

// hints maps each reason to advice for the operator.
var hints = map[Reason]string{
	Malformed:      sameVersion + "; if the versions match, somebody is scanning the port",
	UnknownRequest: sameVersion + "; in your own roles, certs[].join must be kubelet-client, kubelet-serving or kube-proxy",
	BadCSR:         sameVersion + "; also check pki.keyAlgorithm",
	BadProof:       sameVersion + "; also check that the node's credentials come from IMDS; if both are right, suspect an attack",
	WrongSubject: "node.name must be instance-id or private-dns-name, the same in all of the cluster's configuration; " +
		"the master's journal has the names that EC2 knows; also check `names` in the role's certificates, and addresses added after the boot",
	ForeignCluster: "compare the node's rekindle:cluster tag and configuration with the master's, and the store that both use; " +
		"check discovery.masters",
	BadNonce: oneMaster + "; a single refusal is harmless, because nonces end after two minutes or with a restart",
	Replayed: oneMaster + "; if it happens often without a load balancer, somebody is replaying requests",
	WrongHost: "node and masters must use the same STS endpoint: compare aws.endpoints.sts and AWS_USE_FIPS_ENDPOINT of both, " +
		"and their regions",
	Redirected: "something between the master and STS redirects: check aws.endpoints.sts and the proxy of the master",
	Late:       "check the time synchronisation of this node and of the masters: chronyc tracking; IMDS must also serve fresh credentials",
	Altered: "the node's credentials may have changed mid-request, which a retry fixes; if this persists, find what " +
		"changes requests between node, master and STS",
	ForeignPartition: "only instances of the masters' own partition can join",
	ForeignAccount:   "only instances of the masters' own account can join",
	WrongRole:        "add the IAM role of this instance to join.iamRoles in the store's cluster.yaml, or correct its instance profile",
	NotAnInstance: "the agent must use the credentials of its instance profile: remove AWS_ACCESS_KEY_ID and AWS_PROFILE from its " +
		"environment, and /root/.aws; only EC2 should be able to assume its IAM role",
	UnknownInstance: "EC2 shows new instances after a few seconds; if this persists, node and masters are not in the same region",
	NotRunning:      "EC2 reports the instance as stopping or terminated: start or replace it",
	UntaggedCluster: "tag the instance with rekindle:cluster=NAME, propagated from its Auto Scaling group",
	UntaggedRole:    "tag the instance with rekindle:role, propagated from its Auto Scaling group, and list that role in join.roles",
	WrongAddress:    "no NAT, proxy or load balancer may hide the node's address from the masters",
	Busy:            "the masters are busy with other nodes, and the node retries automatically; allow it more time with timeouts.join, or add masters",
	Unavailable: "read `journalctl -u rekindle` on the master: it must reach STS and EC2 (VPC endpoints), and needs " +
		"ec2:DescribeInstances within the account's rate limits",
}

const (
	sameVersion = "node and masters run incompatible agents: bring them to the same version"
	oneMaster   = "a load balancer between node and masters must keep each connection on one master; prefer listing the masters directly"
)
