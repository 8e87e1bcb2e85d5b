package join

import "time"

// The paths and headers of the protocol.
const (
	NoncePath = "/v1/nonce"
	JoinPath  = "/v1/join"
	// ReviewPath serves TokenReviews for the local API server.
	ReviewPath = "/v1/tokenreview"

	// ProofHeader carries the presigned URL.
	ProofHeader = "X-Rekindle-Proof"

	// The signed headers other than Host. The master derives their values from the request it received and sends them to STS, which
	// rejects a signature over any other values.
	BodyHeader    = "X-Rekindle-Body-Sha256" // of the body, hexadecimal
	ClusterHeader = "X-Rekindle-Cluster"
	NonceHeader   = "X-Rekindle-Nonce"
)

// MaxBody bounds a request's body, and MaxProof its proof, in bytes.
const (
	MaxBody  = 64 << 10
	MaxProof = 8 << 10
)

// Protocol is the version of the wire format that this agent speaks.
const Protocol = 1

// ServerName returns the name in the join server's certificate, which is independent of the master's address.
func ServerName(cluster string) string { return "join.internal." + cluster }

// Challenge is the response to a GET of NoncePath. The nonce is valid once, on this master, until it expires.
type Challenge struct {
	Version int       `json:"version"`
	Nonce   string    `json:"nonce"`
	Time    time.Time `json:"time"` // the master's time; the node signs with it instead of its own clock
}

// Body is the body of a join request.
type Body struct {
	Version  int       `json:"version"`
	Cluster  string    `json:"cluster"`
	Instance string    `json:"instance"` // i-0123456789abcdef0
	Node     string    `json:"node"`     // the Kubernetes node name that it uses
	Nonce    string    `json:"nonce"`
	Requests []Request `json:"requests"`
}

// Request is a request for one certificate.
type Request struct {
	Name string `json:"name"` // KubeletClient, KubeletServing or KubeProxy
	CSR  []byte `json:"csr"`  // PKCS #10, DER (JSON writes base64)
}

// The certificates that a node can request.
const (
	KubeletClient  = "kubelet-client"
	KubeletServing = "kubelet-serving"
	KubeProxy      = "kube-proxy"
)

// Certificates is the response to a granted request. It holds DER certificates in request order.
type Certificates struct {
	Version      int      `json:"version"`
	Certificates [][]byte `json:"certificates"`
}

// Refusal is the response to a refused request.
type Refusal struct {
	Reason  Reason `json:"reason"`
	Message string `json:"message"` // human-readable; reveals nothing that the node did not send
}

// Reason is why a master refused. It is a label of the metric rekindle_join_requests_total and a key of its log.
type Reason string

// The reasons and their HTTP statuses. Nodes retry after any refusal, with a longer backoff after most 4xx statuses.
const (
	Granted          Reason = "Granted"          // 200
	Malformed        Reason = "Malformed"        // 400: not this protocol
	UnknownRequest   Reason = "UnknownRequest"   // 400: unknown certificate name
	BadCSR           Reason = "BadCSR"           // 400: not a CSR, a weak key, or signed by another key
	WrongSubject     Reason = "WrongSubject"     // 403: the CSR wants a name or address that is not the instance's
	ForeignCluster   Reason = "ForeignCluster"   // 403
	BadNonce         Reason = "BadNonce"         // 403: not issued by this master, or expired
	Replayed         Reason = "Replayed"         // 403: a nonce used before
	WrongHost        Reason = "WrongHost"        // 403: the presigned URL is not for this region's STS
	Redirected       Reason = "Redirected"       // 403: STS, or something impersonating it, returned a redirect
	BadProof         Reason = "BadProof"         // 403: not a presigned GetCallerIdentity with the headers that must be signed
	Late             Reason = "Late"             // 403: signed too long ago, or in the future
	Altered          Reason = "Altered"          // 403: STS reports that the signature does not match this request
	ForeignPartition Reason = "ForeignPartition" // 403
	ForeignAccount   Reason = "ForeignAccount"   // 403
	WrongRole        Reason = "WrongRole"        // 403: not an IAM role of join.iamRoles
	NotAnInstance    Reason = "NotAnInstance"    // 403: the session does not belong to the named instance
	UnknownInstance  Reason = "UnknownInstance"  // 403: EC2 does not know it (yet)
	NotRunning       Reason = "NotRunning"       // 403
	UntaggedCluster  Reason = "UntaggedCluster"  // 403: its tags name no cluster (yet), or another one
	UntaggedRole     Reason = "UntaggedRole"     // 403: its tags name no role of join.roles
	WrongAddress     Reason = "WrongAddress"     // 403: it does not come from an address of the instance
	Busy             Reason = "Busy"             // 429 with Retry-After: too many at once, or too often from this address
	Unavailable      Reason = "Unavailable"      // 503 with Retry-After: STS, EC2 or the authority cannot be reached
)

// Reasons returns all reasons in declaration order.
func Reasons() []string {
	var all []string
	for _, r := range []Reason{
		Granted, Malformed, UnknownRequest, BadCSR, WrongSubject, ForeignCluster, BadNonce, Replayed, WrongHost, Redirected, BadProof,
		Late, Altered, ForeignPartition, ForeignAccount, WrongRole, NotAnInstance, UnknownInstance, NotRunning, UntaggedCluster,
		UntaggedRole, WrongAddress, Busy, Unavailable,
	} {
		all = append(all, string(r))
	}
	return all
}
