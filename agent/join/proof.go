package join

import (
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	amzDateLayout = "20060102T150405Z"
	// maxSkew is how far the node's signing time may be from the master's clock.
	maxSkew = 5 * time.Minute
	// maxExpires is the STS limit. STS accepts every presigned URL for this long regardless of X-Amz-Expires
	// (aws-iam-authenticator #160), so the master enforces the node's shorter expiry.
	maxExpires = 15 * time.Minute
)

// signedHeaders is the exact set of headers that a node's proof must sign. The values of any others would have to come from the node.
var signedHeaders = strings.ToLower(strings.Join([]string{"Host", BodyHeader, ClusterHeader, NonceHeader}, ";"))

// sessionToken is the parameter of temporary credentials: an instance always has one, an IAM user has none.
const sessionToken = "X-Amz-Security-Token"

// proof is a validated presigned URL. It contains a session token and must never be logged.
type proof struct {
	twin  *url.URL // ServerOptions.TwinSTS, if it is signed for that
	host  string   // the signed Host header
	query url.Values
}

// proofParser validates proofs for one STS endpoint.
type proofParser struct {
	sts        *url.URL // with a path
	parameters map[string]*regexp.Regexp
	users      bool // whether an IAM user may have signed it
}

// newProofParser returns a parser for proofs addressed to sts. Each parameter of a presigned GetCallerIdentity must appear exactly
// once, and no others are allowed.
func newProofParser(sts *url.URL, region, signedHeaders string) proofParser {
	exactly := func(text string) *regexp.Regexp { return regexp.MustCompile(`\A` + text + `\z`) }
	return proofParser{sts: sts, parameters: map[string]*regexp.Regexp{
		"Action":              exactly("GetCallerIdentity"),
		"Version":             exactly("2011-06-15"),
		"X-Amz-Algorithm":     exactly("AWS4-HMAC-SHA256"),
		"X-Amz-Credential":    exactly(`[0-9A-Za-z_]{4,128}/[0-9]{8}/` + regexp.QuoteMeta(region) + `/sts/aws4_request`),
		"X-Amz-Date":          exactly(`[0-9]{8}T[0-9]{6}Z`),
		"X-Amz-Expires":       exactly(`[1-9][0-9]{0,5}`),
		"X-Amz-SignedHeaders": exactly(regexp.QuoteMeta(signedHeaders)),
		sessionToken:          exactly(`[!-~]+`),
		"X-Amz-Signature":     exactly(`[0-9a-f]{64}`),
	}}
}

// parse validates the values of ProofHeader, including the signing time.
func (p proofParser) parse(values []string, now time.Time) (proof, error) {
	if len(values) != 1 || values[0] == "" {
		return proof{}, refuse(BadProof, "%d %s headers, expected one", len(values), ProofHeader)
	}
	read, err := p.read(values[0])
	if err != nil {
		return proof{}, err
	}
	return read, checkSigningTime(read.query, now)
}

// read is like parse but does not check the signing time.
func (p proofParser) read(text string) (proof, error) {
	if len(text) > MaxProof {
		return proof{}, refuse(BadProof, "the proof is larger than %d bytes", MaxProof)
	}
	u, err := url.Parse(text)
	if err != nil {
		return proof{}, refuse(BadProof, "the proof is not a URL") // err would leak the proof
	}
	// The master never requests this URL. The comparison gives a clear error to a node that uses a different STS endpoint.
	if u.Scheme != p.sts.Scheme || u.Host != p.sts.Host || u.EscapedPath() != p.sts.EscapedPath() || u.User != nil ||
		u.Opaque != "" || strings.Contains(text, "#") {
		return proof{}, refuse(WrongHost, "the proof is for %.80q, but this master uses %s", u.Scheme+"://"+u.Host, p.sts)
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return proof{}, refuse(BadProof, "the proof's query cannot be read")
	}
	for name := range query {
		if p.parameters[name] == nil {
			return proof{}, refuse(BadProof, "the proof has the unexpected parameter %.40q", name)
		}
	}
	for name, pattern := range p.parameters {
		switch values := query[name]; {
		case len(values) == 0 && name == sessionToken && p.users:
		case len(values) != 1:
			return proof{}, refuse(BadProof, "the proof has %s %d times, expected once", name, len(values))
		case !pattern.MatchString(values[0]):
			return proof{}, refuse(BadProof, "the proof's %s is invalid", name)
		}
	}
	return proof{host: p.sts.Host, query: query}, nil
}

// parseProof reads a node's proof, for either of the master's endpoints.
func (s *Server) parseProof(values []string) (proof, error) {
	found, err := s.proofs.parse(values, time.Now())
	if reason, _ := reasonOf(err); reason != WrongHost || s.o.TwinSTS == nil {
		return found, err
	}

	parser := s.proofs
	parser.sts = s.o.TwinSTS
	other, errOther := parser.parse(values, time.Now())
	if reason, _ := reasonOf(errOther); reason == WrongHost {
		return found, err
	}
	other.twin = parser.sts
	return other, errOther
}

// checkSigningTime checks the proof's age, more strictly than STS does.
func checkSigningTime(query url.Values, now time.Time) error {
	signed, err := signedAt(query)
	if err != nil {
		return err
	}
	seconds, _ := strconv.Atoi(query.Get("X-Amz-Expires")) // at most six digits, by its pattern
	expires := time.Duration(seconds) * time.Second
	switch age := now.Sub(signed); {
	case expires > maxExpires:
		return refuse(Late, "the proof is valid for %s; the maximum is %s", expires, maxExpires)
	case age > expires:
		return refuse(Late, "the proof expired %s ago", (age - expires).Round(time.Second))
	case age > maxSkew:
		return refuse(Late, "the proof was signed %s ago", age.Round(time.Second))
	case age < -maxSkew:
		return refuse(Late, "the proof was signed %s in the future", -age.Round(time.Second))
	}
	return nil
}

func signedAt(query url.Values) (time.Time, error) {
	date := query.Get("X-Amz-Date")
	signed, err := time.Parse(amzDateLayout, date)
	if err != nil {
		return signed, refuse(BadProof, "the proof's X-Amz-Date is not a valid time")
	}
	if strings.Split(query.Get("X-Amz-Credential"), "/")[1] != date[:8] {
		return signed, refuse(BadProof, "the proof's X-Amz-Date and X-Amz-Credential have different dates")
	}
	return signed, nil
}
