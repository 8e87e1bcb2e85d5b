package join

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"rekindle/agent/pki"
)

// attacks are requests that must be refused. Each differs from a valid request in one way. asked is true if the server needs STS to detect
// it.
var attacks = []struct {
	name   string
	reason Reason
	asked  bool
	bend   func(t *testing.T, x *exchange)
}{
	// Protocol violations.
	{"oversized body", Malformed, false, func(_ *testing.T, x *exchange) {
		x.sent = func(b []byte) []byte { return append(b, strings.Repeat(" ", MaxBody)...) }
	}},
	{"unknown field", Malformed, false, bodyText(func(s string) string { return strings.Replace(s, "{", `{"admin":true,`, 1) })},
	{"a field twice", Malformed, false, bodyText(func(s string) string {
		return strings.Replace(s, "{", `{"instance":"i-0123456789abcdef1",`, 1)
	})},
	{"a field in another case", Malformed, false, bodyText(func(s string) string { return strings.Replace(s, "{", `{"Cluster":"x",`, 1) })},
	{"trailing data", Malformed, false, bodyText(func(s string) string { return s + "{}" })},
	{"no JSON", Malformed, false, bodyText(func(string) string { return "instance=i-0123456789abcdef0" })},
	{"null", Malformed, false, bodyText(func(string) string { return "null" })},
	{"no body", Malformed, false, bodyText(func(string) string { return "" })},
	{"a longer instance than there is", Malformed, false, func(_ *testing.T, x *exchange) { x.body.Instance += strings.Repeat("0", 64) }},
	{"another protocol version", Malformed, false, func(_ *testing.T, x *exchange) { x.body.Version = 2 }},
	{"no request", Malformed, false, func(_ *testing.T, x *exchange) { x.body.Requests = nil }},
	{"four requests", Malformed, false, func(_ *testing.T, x *exchange) { x.body.Requests = append(x.body.Requests, x.body.Requests[0]) }},
	{"a request twice", Malformed, false, func(_ *testing.T, x *exchange) { x.body.Requests[1] = x.body.Requests[0] }},
	{"unknown request", UnknownRequest, false, func(_ *testing.T, x *exchange) { x.body.Requests[0].Name = "admin" }},

	// Requests for another cluster or master, and replays.
	{"foreign cluster", ForeignCluster, false, func(_ *testing.T, x *exchange) { x.body.Cluster = "other.example" }},
	{"replayed", Replayed, false, func(t *testing.T, x *exchange) {
		if err := x.nonces.use(x.body.Nonce); err != nil {
			t.Fatal(err)
		}
	}},
	{"a nonce of another master", BadNonce, false, func(_ *testing.T, x *exchange) { x.body.Nonce = newNonces(theCluster).issue() }},
	{"a nonce of our own making", BadNonce, false, func(_ *testing.T, x *exchange) { x.body.Nonce = strings.Repeat("A", len(x.body.Nonce)) }},
	{"no nonce", BadNonce, false, func(_ *testing.T, x *exchange) { x.body.Nonce = "" }},

	// Certificate requests.
	{"no CSR", BadCSR, false, func(_ *testing.T, x *exchange) { x.body.Requests[0].CSR = nil }},
	{"weak key", BadCSR, false, func(t *testing.T, x *exchange) {
		key, err := rsa.GenerateKey(rand.Reader, 1024)
		x.body.Requests[0].CSR = rawCSR(t, key, err, nil)
	}},
	{"weak curve", BadCSR, false, func(t *testing.T, x *exchange) {
		key, err := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
		x.body.Requests[0].CSR = rawCSR(t, key, err, nil)
	}},
	{"a CSR signed by another key", BadCSR, false, func(_ *testing.T, x *exchange) {
		csr := x.body.Requests[0].CSR
		csr[len(csr)-1] ^= 1
	}},
	{"a CSR for a CA", BadCSR, false, func(t *testing.T, x *exchange) {
		x.body.Requests[0].CSR = rawCSR(t, theKey(), nil, &x509.CertificateRequest{
			Subject:         pkix.Name{CommonName: "system:node:" + theInstance, Organization: []string{"system:nodes"}},
			ExtraExtensions: []pkix.Extension{{Id: []int{2, 5, 29, 19}, Critical: true, Value: []byte{0x30, 3, 1, 1, 0xff}}},
		})
	}},

	// Invalid proofs.
	{"unsigned", BadProof, false, func(_ *testing.T, x *exchange) { x.proof = func(string) string { return "" } }},
	{"two proofs", BadProof, false, func(_ *testing.T, x *exchange) {
		x.before = func(r *http.Request) { r.Header.Add(ProofHeader, r.Header.Get(ProofHeader)) }
	}},
	{"oversized proof", BadProof, false, func(_ *testing.T, x *exchange) { x.keys.SessionToken = strings.Repeat("x", MaxProof) }},
	{"POST action swap", BadProof, false, func(_ *testing.T, x *exchange) { x.query["Action"] = "AssumeRole" }},
	{"another action, altered later", BadProof, false, func(_ *testing.T, x *exchange) {
		x.proof = func(s string) string { return strings.Replace(s, "GetCallerIdentity", "GetSessionToken", 1) }
	}},
	{"the action twice", BadProof, false, func(_ *testing.T, x *exchange) {
		x.proof = func(s string) string { return s + "&Action=AssumeRole" }
	}},
	{"extra query parameter", BadProof, false, func(_ *testing.T, x *exchange) {
		x.query["RoleArn"] = "arn:aws-cn:iam::123456789012:role/masters"
	}},
	{"a parameter in another case", BadProof, false, func(_ *testing.T, x *exchange) {
		x.proof = func(s string) string { return s + "&action=AssumeRole" }
	}},
	{"a semicolon between parameters", BadProof, false, func(_ *testing.T, x *exchange) {
		x.proof = func(s string) string { return s + ";Action=AssumeRole" }
	}},
	{"missing signed header", BadProof, false, func(_ *testing.T, x *exchange) {
		x.signed = func(h map[string]string) { delete(h, BodyHeader) }
	}},
	{"missing signed cluster", BadProof, false, func(_ *testing.T, x *exchange) {
		x.signed = func(h map[string]string) { delete(h, ClusterHeader) }
	}},
	{"missing signed nonce", BadProof, false, func(_ *testing.T, x *exchange) {
		x.signed = func(h map[string]string) { delete(h, NonceHeader) }
	}},
	{"one signed header too many", BadProof, false, func(_ *testing.T, x *exchange) {
		x.signed = func(h map[string]string) { h["X-Other"] = "1" }
	}},
	{"signed for another service", BadProof, false, func(_ *testing.T, x *exchange) { x.service = "ec2" }},
	{"scoped to another region", BadProof, false, func(_ *testing.T, x *exchange) {
		x.proof = func(s string) string { return strings.Replace(s, "cn-north-1%2Fsts", "us-east-1%2Fsts", 1) }
	}},
	{"a user's keys, without a session", BadProof, false, func(_ *testing.T, x *exchange) { x.keys.SessionToken = "" }},
	{"unknown keys", BadProof, true, func(_ *testing.T, x *exchange) { x.keys.AccessKeyID = "ASIAUNKNOWN" }},
	{"late", Late, false, func(_ *testing.T, x *exchange) {
		x.at = time.Now().Add(-6 * time.Minute)
		x.query["X-Amz-Expires"] = "900"
	}},
	{"expired", Late, false, func(_ *testing.T, x *exchange) {
		x.at = time.Now().Add(-61 * time.Second)
		x.query["X-Amz-Expires"] = "60"
	}},
	{"from the future", Late, false, func(_ *testing.T, x *exchange) { x.at = time.Now().Add(6 * time.Minute) }},
	{"for longer than STS allows", Late, false, func(_ *testing.T, x *exchange) { x.query["X-Amz-Expires"] = "901" }},
	{"expired credentials", Late, true, func(_ *testing.T, x *exchange) {
		o := x.keys
		o.CanExpire, o.Expires = true, time.Now().Add(-time.Hour)
		x.sts.owners[o.AccessKeyID] = o
	}},

	// Requests altered after signing.
	{"altered body", Altered, true, bodyText(func(s string) string { return s + "\n" })},
	{"altered instance", Altered, true, bodyText(func(s string) string {
		return strings.Replace(s, `"instance":"i-0123456789abcdef0"`, `"instance":"i-0123456789abcdef1"`, 1)
	})},
	{"altered CSR", Altered, true, func(t *testing.T, x *exchange) {
		other := x.body
		other.Requests = []Request{ask(t, KubeProxy, pki.Spec{CommonName: "system:kube-proxy"})}
		x.sent = func([]byte) []byte { return marshal(t, other) }
	}},
	{"altered cluster header", Altered, true, func(_ *testing.T, x *exchange) {
		x.signed = func(h map[string]string) { h[ClusterHeader] = "other.example" }
	}},
	{"altered nonce", Altered, true, func(_ *testing.T, x *exchange) {
		x.signed = func(h map[string]string) { h[NonceHeader] = x.nonces.issue() }
	}},
	{"altered body header", Altered, true, func(_ *testing.T, x *exchange) {
		x.signed = func(h map[string]string) { h[BodyHeader] = emptyDigest }
	}},
	{"altered date", Altered, true, func(_ *testing.T, x *exchange) {
		x.proof = setParameter("X-Amz-Date", x.at.UTC().Add(time.Second).Format(amzDateLayout))
	}},
	{"altered life", Altered, true, func(_ *testing.T, x *exchange) { x.proof = setParameter("X-Amz-Expires", "900") }},
	{"altered signature", Altered, true, func(_ *testing.T, x *exchange) {
		x.proof = setParameter("X-Amz-Signature", strings.Repeat("0", 64))
	}},
	{"another's secret", Altered, true, func(_ *testing.T, x *exchange) { x.keys.SecretAccessKey = "guessed" }},

	// A redirect.
	{"STS that answers 302", Redirected, true, func(_ *testing.T, x *exchange) {
		x.sts.answer = func(r *http.Request) *reply {
			if r.URL.Host != "sts.cn-north-1.amazonaws.com.cn" {
				return stsAnswer(200, callerXML("arn:aws-cn:sts::"+theAccount+":assumed-role/minions/"+theInstance))
			}
			return &reply{status: 302, location: "https://attacker.example/"}
		}
	}},

	// Callers with the wrong identity.
	{"foreign partition", ForeignPartition, true, session("arn:aws:sts::123456789012:assumed-role/minions/" + theInstance)},
	{"foreign account", ForeignAccount, true, session("arn:aws-cn:sts::210987654321:assumed-role/minions/" + theInstance)},
	{"wrong role", WrongRole, true, session("arn:aws-cn:sts::123456789012:assumed-role/builders/" + theInstance)},
	{"a role that begins alike", WrongRole, true, session("arn:aws-cn:sts::123456789012:assumed-role/minions2/" + theInstance)},
	{"a user", WrongRole, true, session("arn:aws-cn:iam::123456789012:user/minions/" + theInstance)},
	{"a federated user", WrongRole, true, session("arn:aws-cn:sts::123456789012:federated-user/" + theInstance)},
	{"a session of another kind", WrongRole, true, session("arn:aws-cn:sts::123456789012:federated-role/minions/" + theInstance)},
	{"the account itself", WrongRole, true, session("arn:aws-cn:iam::123456789012:root")},
	{"EC2's own role", WrongRole, true, session("arn:aws-cn:sts::123456789012:assumed-role/aws:ec2-instance/" + theInstance)},
	{"no ARN", WrongRole, true, func(_ *testing.T, x *exchange) {
		x.sts.answer = func(*http.Request) *reply {
			return stsAnswer(200, strings.Replace(callerXML("x"), ">x<", ">x:x:x:x:none:x<", 1))
		}
	}},
	{"session not an instance", NotAnInstance, true, func(_ *testing.T, x *exchange) {
		x.keys = x.session("ASIAPERSON", "arn:aws-cn:sts::123456789012:assumed-role/minions/alice")
		x.body.Instance = "alice"
	}},
	{"another's instance id", NotAnInstance, true, func(_ *testing.T, x *exchange) { x.body.Instance = "i-0123456789abcdef1" }},
	{"no instance id", NotAnInstance, true, func(_ *testing.T, x *exchange) { x.body.Instance = "" }},

	// Instances that may not join.
	{"unknown instance", UnknownInstance, true, func(_ *testing.T, x *exchange) { delete(x.instances, theInstance) }},
	{"stopping", NotRunning, true, instance(func(i *Instance) { i.State = "stopping" })},
	{"terminated", NotRunning, true, instance(func(i *Instance) { i.State = "terminated" })},
	{"no state", NotRunning, true, instance(func(i *Instance) { i.State = "" })},
	{"no tags", UntaggedCluster, true, instance(func(i *Instance) { i.Tags = nil })},
	{"wrong cluster tag", UntaggedCluster, true, instance(func(i *Instance) { i.Tags["cluster"] = "other.example" })},
	{"contradicting tags", UntaggedCluster, true, instance(func(i *Instance) { i.Tags["contradiction"] = "yes" })},
	{"wrong tag", UntaggedRole, true, instance(func(i *Instance) { i.Tags["role"] = "bastion" })},
	{"no role tag", UntaggedRole, true, instance(func(i *Instance) { delete(i.Tags, "role") })},
	{"wrong source address", WrongAddress, true, func(_ *testing.T, x *exchange) { x.from = "10.0.0.8" }},
	{"wrong source address behind a header", WrongAddress, true, func(_ *testing.T, x *exchange) {
		x.from = "10.0.0.8"
		x.before = func(r *http.Request) {
			r.Header.Set("X-Forwarded-For", theAddress)
			r.Header.Set("Forwarded", "for="+theAddress)
		}
	}},

	// Instances that request another identity.
	{"another node's name", WrongSubject, true, func(t *testing.T, x *exchange) {
		x.body.Node = "ip-10-0-0-8.cn-north-1.compute.internal"
		x.body.Requests = []Request{ask(t, KubeletClient, pki.Spec{CommonName: "system:node:" + x.body.Node, Organizations: []string{"system:nodes"}})}
	}},
	{"greedy CN", WrongSubject, true, onlyAsk(KubeletClient, pki.Spec{CommonName: "system:node:i-0123456789abcdef1", Organizations: []string{"system:nodes"}})},
	{"greedy CN of a user", WrongSubject, true, onlyAsk(KubeletClient, pki.Spec{CommonName: "kubernetes-admin", Organizations: []string{"system:nodes"}})},
	{"greedy organization", WrongSubject, true, onlyAsk(KubeletClient, pki.Spec{CommonName: "system:node:" + theInstance, Organizations: []string{"system:masters"}})},
	{"greedy second organization", WrongSubject, true, onlyAsk(KubeletClient, pki.Spec{
		CommonName: "system:node:" + theInstance, Organizations: []string{"system:nodes", "system:masters"}})},
	{"no organization", WrongSubject, true, onlyAsk(KubeletClient, pki.Spec{CommonName: "system:node:" + theInstance})},
	{"names in a client's certificate", WrongSubject, true, onlyAsk(KubeletClient, pki.Spec{
		CommonName: "system:node:" + theInstance, Organizations: []string{"system:nodes"}, Names: []string{theInstance}})},
	{"greedy SANs", WrongSubject, true, serving(theInstance, "kubernetes.default.svc")},
	{"greedy SANs, an address", WrongSubject, true, serving(theInstance, "10.96.0.1")},
	{"greedy SANs, a wildcard", WrongSubject, true, serving("*.cn-north-1.compute.internal")},
	{"a public address", WrongSubject, true, serving(theInstance, "192.0.2.9")},
	{"a server without names", WrongSubject, true, serving()},
	{"greedy kube-proxy", WrongSubject, true, onlyAsk(KubeProxy, pki.Spec{CommonName: "system:kube-proxy", Organizations: []string{"system:masters"}})},
	{"another component", WrongSubject, true, onlyAsk(KubeProxy, pki.Spec{CommonName: "system:kube-scheduler"})},
	{"one greedy request among good ones", WrongSubject, true, func(t *testing.T, x *exchange) {
		x.body.Requests[2] = ask(t, KubeProxy, pki.Spec{CommonName: "system:kube-controller-manager"})
	}},

	// Failures of the master's dependencies.
	{"EC2 away", Unavailable, true, func(_ *testing.T, x *exchange) { x.ec2 = errors.New("ec2: RequestLimitExceeded") }},
	{"CA away", Unavailable, true, func(_ *testing.T, x *exchange) { x.authority = &pki.Authority{Name: pki.Kubernetes} }},
	{"STS throttles", Unavailable, true, func(_ *testing.T, x *exchange) {
		x.sts.answer = func(*http.Request) *reply { return stsFailure(400, "Throttling", "Rate exceeded") }
	}},
}

// Each attack is refused for the expected reason, without an unnecessary call to STS. A request that reaches STS uses up its nonce.
func TestAttacks(t *testing.T) {
	for _, a := range attacks {
		t.Run(a.name, func(t *testing.T) {
			x := newMaster(t).exchange(t)
			a.bend(t, x)
			x.want(t, x.send(t), a.reason)
			if asked := len(x.sts.seen) > 0; asked != a.asked {
				t.Errorf("STS was asked: %t", asked)
			}
			for _, r := range x.sts.seen {
				if r.URL.Host != "sts.cn-north-1.amazonaws.com.cn" {
					t.Errorf("the master went to %s", r.URL.Host)
				}
			}
			if a.asked {
				x.want(t, x.send(t), Replayed)
			}
		})
	}
}

func bodyText(f func(string) string) func(*testing.T, *exchange) {
	return func(_ *testing.T, x *exchange) { x.sent = func(b []byte) []byte { return []byte(f(string(b))) } }
}

func setParameter(name, value string) func(string) string {
	return func(s string) string {
		u, err := url.Parse(s)
		if err != nil {
			panic(err)
		}
		q := u.Query()
		q.Set(name, value)
		u.RawQuery = q.Encode()
		return u.String()
	}
}

func session(arn string) func(*testing.T, *exchange) {
	return func(_ *testing.T, x *exchange) { x.keys = x.session("ASIAOTHER", arn) }
}

func instance(f func(*Instance)) func(*testing.T, *exchange) {
	return func(_ *testing.T, x *exchange) { x.change(f) }
}

func onlyAsk(name string, spec pki.Spec) func(*testing.T, *exchange) {
	return func(t *testing.T, x *exchange) { x.body.Requests = []Request{ask(t, name, spec)} }
}

func serving(names ...string) func(*testing.T, *exchange) {
	return onlyAsk(KubeletServing, pki.Spec{
		CommonName: "system:node:" + theInstance, Organizations: []string{"system:nodes"}, Names: names,
	})
}

func rawCSR(t *testing.T, key any, err error, template *x509.CertificateRequest) []byte {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	if template == nil {
		template = &x509.CertificateRequest{}
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, template, key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func marshal(t *testing.T, v any) []byte {
	t.Helper()
	data, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
