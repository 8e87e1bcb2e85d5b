//go:build kubernetes

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/internal/sleep"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
	"rekindle/test/storm/witness"
)

// movePauseLimit is the longest that a write to the API may take during a move.
const movePauseLimit = 5 * time.Second

// tenants is what lives in the old cluster besides the Deployment steady. The service account may read the Secret.
const tenants = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  replicas: 2
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: ledger, image: %s, args: [pause]}]
---
{apiVersion: v1, kind: Secret, metadata: {name: password}, stringData: {of: alice}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: reader}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader}
rules: [{apiGroups: [""], resources: [secrets], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
subjects: [{kind: ServiceAccount, name: reader, namespace: default}]
`

// witnesses use the cluster throughout a move: a writer, clients of a Service, and the holder of an old token.
type witnesses struct {
	running sync.WaitGroup
	stop    context.CancelFunc

	group    *witness.Group
	nodePort string
	via      atomic.Pointer[string] // the address at which the Service is asked
	holder   holder
	objects  []string // from before the move, with their UIDs

	// stops are the times in which an API server ends without stepping aside. The guide says that its clients get an error.
	stops []witness.Span
}

// stopping records such a time, until the result is called and a controller has had time to take its Lease again.
func (s *witnesses) stopping() (done func()) {
	from := time.Now()
	return func() { s.stops = append(s.stops, witness.Span{From: from, To: time.Now().Add(movePauseLimit)}) }
}

// startWitnesses creates the workloads, and starts to use them. The Service is asked at a node port of via.
func startWitnesses(ctx context.Context, w *world, via *region.Machine) (*witnesses, error) {
	for _, manifest := range []string{cluster.Steady, tenants} {
		if _, err := w.KubectlInput(ctx, fmt.Sprintf(manifest, w.Agnhost()), "apply", "-f", "-"); err != nil {
			return nil, err
		}
	}
	if err := w.workloadsReady(ctx); err != nil {
		return nil, err
	}

	s := &witnesses{}
	var errs [4]error
	s.nodePort, errs[0] = w.Kubectl(ctx, "get", "service/steady", "-o", "jsonpath={.spec.ports[0].nodePort}")
	s.holder.token, errs[1] = w.Kubectl(ctx, "create", "token", "reader", "--duration=3h")
	s.holder.authority, errs[2] = os.ReadFile(via.Path("/etc/kubernetes/pki/ca.crt"))
	s.objects, errs[3] = w.objects(ctx)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}

	users := w.Outsiders()
	users.Checks = s.visitor()
	err := s.visit(ctx, w, via)
	if err == nil {
		s.group, err = witness.Start(ctx, users)
	}
	if err != nil {
		return nil, err
	}

	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stop = stop
	s.running.Go(func() { s.holder.run(life, w.Front()) })
	return s, nil
}

// atNodePort names the client of the Service.
const atNodePort = "node port"

func (s *witnesses) visitor() []witness.Check {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, *s.via.Load())
	}
	return []witness.Check{witness.Visitor(atNodePort, "http://steady/hostname", dial)}
}

func (w *world) workloadsReady(ctx context.Context) error {
	return w.Await(ctx, "the workloads", func(ctx context.Context) error {
		var errs []error
		for _, name := range []string{"deployment/steady", "statefulset/ledger", "--namespace=kube-system deployment/coredns"} {
			_, err := w.Kubectl(ctx, append([]string{"rollout", "status", "--timeout=5s"}, strings.Fields(name)...)...)
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

// visit moves the Service's client to another node once that answers, as a load balancer would.
func (s *witnesses) visit(ctx context.Context, w *world, via *region.Machine) error {
	address := net.JoinHostPort(via.PrivateIP.String(), s.nodePort)
	defer s.via.Store(&address)
	return w.Await(ctx, "the node port", func(ctx context.Context) error { _, err := fetch(ctx, "http://"+address+"/hostname"); return err })
}

// end stops the witnesses. It may be called twice, and on nil.
func (s *witnesses) end() {
	if s != nil {
		s.group.Stop()
		s.stop()
		s.running.Wait()
	}
}

// testify stops the witnesses, and fails if any of them has suffered.
func (s *witnesses) testify(ctx context.Context, w *world) error {
	content := s.group.Await(ctx)
	s.end()
	seen := s.group.Testimony()
	errs := []error{content, seen.Consistent(), seen.Unbroken(movePauseLimit), seen.Served(atNodePort), seen.UnharmedBut(s.stops), s.sameObjects(ctx, w)}
	if harm := seen.Unharmed(); harm != nil {
		w.Logf("measured, with the stops of API servers and the times of a busy host: %v", harm)
	}
	if len(s.holder.refusals) > 0 || s.holder.reads == 0 {
		errs = append(errs, fmt.Errorf("the old token read the Secret %d times, and was refused: %q", s.holder.reads, s.holder.refusals))
	}

	w.Logf("measured: %s; %d reads of the Secret with the old token; %d UIDs", seen, s.holder.reads, len(s.objects))
	return errors.Join(errs...)
}

// objects lists all that is meant to last, with UIDs. Pods, Nodes and what belongs to them come and go.
func (w *world) objects(ctx context.Context) ([]string, error) {
	const kinds = "namespaces,deployments,replicasets,statefulsets,daemonsets,services,secrets,configmaps,serviceaccounts,roles,rolebindings," +
		"clusterroles,clusterrolebindings,poddisruptionbudgets"
	out, err := w.Kubectl(ctx, "get", kinds, "--all-namespaces",
		"-o", `jsonpath={range .items[*]}{.kind}/{.metadata.namespace}/{.metadata.name}={.metadata.uid} {end}`)
	return strings.Fields(out), err
}

func (s *witnesses) sameObjects(ctx context.Context, w *world) error {
	now, err := w.objects(ctx)
	if err != nil {
		return err
	}
	if gone := slices.DeleteFunc(slices.Clone(s.objects), func(o string) bool { return slices.Contains(now, o) }); len(gone) > 0 {
		return fmt.Errorf("these are gone, or have another UID: %q", gone)
	}
	return nil
}

// holder reads the encrypted Secret with a token, an authority and a server name of the old cluster.
type holder struct {
	token     string
	authority []byte
	reads     int // read it and refusals only after run returns
	refusals  []string
}

// errRefused marks an answer that a retry would not change.
var errRefused = errors.New("refused")

func (h *holder) run(ctx context.Context, server string) {
	for sleep.For(ctx, time.Second) == nil {
		switch err := h.read(ctx, server); {
		case err == nil:
			h.reads++
		case errors.Is(err, errRefused):
			h.refusals = append(h.refusals, time.Now().Format(time.TimeOnly)+" "+err.Error())
		}
	}
}

func (h *holder) read(ctx context.Context, server string) error {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(h.authority)
	client := http.Client{Timeout: movePauseLimit, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "api.example.internal", MinVersion: tls.VersionTLS12},
	}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+server+"/api/v1/namespaces/default/secrets/password", nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(h.token))

	response, err := client.Do(request)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	if err != nil {
		return err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil, strings.Contains(string(body), `"of":"YWxpY2U="`):
		return err
	case strings.Contains(string(body), "etcdserver:"): // an election: the writer measures those
		return errors.New(string(body))
	}
	return fmt.Errorf("%w: %s: %s", errRefused, response.Status, body)
}
