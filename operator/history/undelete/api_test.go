package undelete

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
	"rekindle/operator/history/objects"
)

// api is an API server with admission, and the deleted namespace shop.
type api struct {
	*kubetest.Server
	t *testing.T
	// admit may change or refuse an object that is being created.
	admit   func(r *http.Request, o *unstructured.Unstructured) *apierrors.StatusError
	deleted map[string]string // by TYPE/NAME

	mu      sync.Mutex
	created []string
}

func newAPI(t *testing.T, deleted map[string]string) *api {
	deleted["namespaces/shop"] = "{apiVersion: v1, kind: Namespace}"
	return &api{Server: kubetest.NewServer(), t: t, deleted: deleted}
}

// RoundTrip implements http.RoundTripper.
func (a *api) RoundTrip(r *http.Request) (*http.Response, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodPost {
		o := new(unstructured.Unstructured)
		if err := json.NewDecoder(r.Body).Decode(o); err != nil {
			return nil, err
		}
		if a.admit != nil {
			if refusal := a.admit(r, o); refusal != nil {
				refusal.ErrStatus.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
				w.WriteHeader(int(refusal.ErrStatus.Code))
				err := json.NewEncoder(w).Encode(refusal.ErrStatus)
				return w.Result(), err
			}
		}

		body, _ := o.MarshalJSON()
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
		if !r.URL.Query().Has("dryRun") {
			a.created = append(a.created, o.GetName())
		}
	}
	a.ServeHTTP(w, r)
	return w.Result(), nil
}

// define adds the definition of a kind in example.com.
func (a *api) define(kind, spec string) {
	plural := strings.ToLower(kind) + "s"
	a.Put(a.t, "apis/apiextensions.k8s.io/v1/customresourcedefinitions/"+plural+".example.com",
		parse(a.t, "spec: {group: example.com, scope: Namespaced, names: {kind: "+kind+", plural: "+plural+"}, "+spec+"}").Object)
}

func (a *api) cluster() *Cluster {
	client, err := kube.New(&rest.Config{Host: "http://api", Transport: a, QPS: -1})
	if err != nil {
		a.t.Fatal(err)
	}
	return &Cluster{Client: client}
}

// plan plans the namespace's return. Each deleted object has its name as its UID.
func (a *api) plan(skip ...objects.Ref) Plan {
	a.t.Helper()
	f := &Facts{Root: objects.Ref{Type: objects.Namespaces, Name: "shop"}, Revision: 7, Cluster: "uid-2"}
	for name, text := range a.deleted {
		o := &Object{Stored: parse(a.t, text)}
		o.Type, o.Name, _ = strings.Cut(name, "/")
		if o.Type != objects.Namespaces {
			o.Namespace = "shop"
		}
		o.Stored.SetName(o.Name)
		o.Stored.SetUID(types.UID(o.Name))
		f.Objects = append(f.Objects, o)
	}

	if err := a.cluster().Observe(a.t.Context(), f); err != nil {
		a.t.Fatal(err)
	}
	plan, err := Make(f, skip)
	if err != nil {
		a.t.Fatal(err)
	}
	return plan
}

// apply returns what Apply has reported as not returning, one object a line.
func (a *api) apply(plan Plan) (partial string, err error) {
	err = a.cluster().Apply(a.t.Context(), plan, Progress{
		Done:    func(Step) {},
		Note:    func(Step, string) {},
		Waits:   func(string, time.Duration) {},
		Partial: func(s Step, note string) { partial += s.Name + ": " + note + "\n" },
		Dropped: func(s Step, fields []string) { partial += s.Name + ": " + strings.Join(fields, " ") + "\n" },
	})
	return partial, err
}

// returnsWhole fails the test unless a run returns everything, and leaves nothing for the next.
func (a *api) returnsWhole() {
	a.t.Helper()
	if partial, err := a.apply(a.plan()); partial != "" || err != nil {
		a.t.Fatalf("got %q and error %v, want all to return", partial, err)
	}
	for _, s := range a.plan() {
		if s.Action != Keep && s.Action != Skip {
			a.t.Errorf("the next run has %s for %s (%s), want nothing left", s.Action, s.Ref, s.Note)
		}
	}
}

func (p Plan) step(name string) Step {
	for _, s := range p {
		if s.Name == name {
			return s
		}
	}
	return Step{}
}
