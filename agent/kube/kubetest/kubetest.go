// Package kubetest is an in-memory Kubernetes API server for tests. It stores objects of any kind as JSON, and supports resource versions,
// conflicts, preconditions, merge patches (strategic ones for conditions), server-side apply, field selectors and watches like the real
// server. It has no schemas, defaulting or authorization.
package kubetest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"rekindle/agent/kube"
)

// Object is a decoded JSON object.
type Object = map[string]any

// Server is the API server. It is safe for concurrent use.
type Server struct {
	mu          sync.Mutex
	version     int
	objects     map[key]Object
	owners      map[key]fieldpath.ManagedFields // only for applied objects
	events      []event
	changed     chan struct{} // closed when there is another event
	disconnect  chan struct{} // closed to end watches
	refuse      func(*http.Request) int
	requests    []string
	connections *listener
}

type key struct{ resource, namespace, name string } // resource is "api/v1/nodes"

type event struct {
	version int
	kind    string
	key     key
	object  Object
}

// NewServer returns a handler for the caller to serve. It starts with only the namespaces that a real API server creates.
func NewServer() *Server {
	s := &Server{objects: map[key]Object{}, owners: map[key]fieldpath.ManagedFields{}, changed: make(chan struct{}), disconnect: make(chan struct{})}
	for _, name := range []string{"default", "kube-system"} {
		s.put(key{"api/v1/namespaces", "", name}, Object{"metadata": Object{"creationTimestamp": time.Now().UTC().Format(time.RFC3339)}}, "ADDED")
	}
	return s
}

// New starts a server that stops with the test, and returns it with a client. They are connected in memory, so both can run in a
// testing/synctest bubble.
func New(t testing.TB) (*Server, *kube.Client) {
	s := NewServer()
	s.connections = newListener()
	server := &http.Server{Handler: s}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(s.connections) })
	t.Cleanup(func() {
		_ = server.Close()
		serving.Wait()
	})
	return s, s.Client(t, "kubetest")
}

// Client returns another client that uses name as its User-Agent.
func (s *Server) Client(t testing.TB, name string) *kube.Client {
	client, err := kube.New(&rest.Config{Host: "http://kubetest", QPS: 1000, Burst: 1000, UserAgent: name, Dial: s.connections.dial})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// Refuse makes requests fail with the status code that by returns, unless it is 0.
func (s *Server) Refuse(by func(*http.Request) int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refuse = by
}

// Disconnect ends all watches.
func (s *Server) Disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.disconnect)
	s.disconnect = make(chan struct{})
}

// Requests returns the write requests received so far, such as "PATCH /api/v1/nodes/i-1".
func (s *Server) Requests() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string{}, s.requests...)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	refuse := s.refuse
	if r.Method != http.MethodGet {
		s.requests = append(s.requests, r.Method+" "+r.URL.Path)
	}
	s.mu.Unlock()
	if refuse != nil {
		if code := refuse(r); code != 0 {
			fail(w, code, "Refused")
			return
		}
	}
	if isDiscovery(r.URL.Path) {
		s.discover(w, r.URL.Path)
		return
	}
	k, subresource := parse(r.URL.Path)
	if r.Method == http.MethodGet && k.name == "" {
		selected := selector(r.URL.Query().Get("fieldSelector"))
		if r.URL.Query().Get("watch") != "" {
			s.watch(w, r, k, selected)
			return
		}
		s.list(w, k, selected)
		return
	}
	var body Object
	if r.Method != http.MethodGet {
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil && r.Method != http.MethodDelete {
			fail(w, http.StatusBadRequest, err.Error())
			return
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Method == http.MethodPost {
		k.name, _ = text(body, "metadata", "name")
	}
	current, found := s.objects[k]
	switch {
	case subresource == "eviction" && found: // pods have no grace period here; use Refuse to simulate a disruption budget
		s.put(k, current, "DELETED")
		answer(w, Object{"kind": "Status", "apiVersion": "v1", "status": "Success"})
	case r.Header.Get("Content-Type") == string(types.ApplyPatchType):
		s.apply(w, r, k, current, body)
	case r.Method == http.MethodPost && found:
		fail(w, http.StatusConflict, "AlreadyExists")
	case r.Method == http.MethodPost && r.URL.Query().Has("dryRun"):
		answer(w, body)
	case r.Method != http.MethodPost && !found:
		fail(w, http.StatusNotFound, "NotFound")
	case r.Method == http.MethodGet:
		answer(w, current)
	case r.Method == http.MethodDelete:
		uid, given := text(body, "preconditions", "uid")
		if has, _ := text(current, "metadata", "uid"); given && uid != has {
			fail(w, http.StatusConflict, "Conflict")
			return
		}
		s.put(k, current, "DELETED")
		answer(w, Object{"kind": "Status", "apiVersion": "v1", "status": "Success"})
	default:
		if wanted, given := text(body, "metadata", "resourceVersion"); found && given {
			if has, _ := text(current, "metadata", "resourceVersion"); wanted != has {
				fail(w, http.StatusConflict, "Conflict")
				return
			}
		}
		next := body
		if r.Method == http.MethodPatch {
			if r.Header.Get("Content-Type") == string(types.StrategicMergePatchType) {
				mergeConditions(current, body)
			}
			var err error
			if next, err = patched(current, body); err != nil {
				fail(w, http.StatusBadRequest, err.Error())
				return
			}
		}
		switch { // as for nodes and pods
		case subresource == "status":
			status := next["status"]
			next = maps.Clone(current)
			next["status"] = status
		case found && current["status"] != nil:
			next["status"] = current["status"]
		}
		if r.URL.Query().Has("dryRun") {
			answer(w, next)
			return
		}
		s.track(r, k, current, next, subresource)
		answer(w, s.put(k, next, map[bool]string{true: "MODIFIED", false: "ADDED"}[found]))
	}
}

// Put calls Set and fails the test on error.
func (s *Server) Put(t testing.TB, at string, object any) {
	t.Helper()
	if err := s.Set(at, object); err != nil {
		t.Fatal(err)
	}
}

// Set creates or replaces an object, including its status. at is a path such as "api/v1/nodes/NAME" or
// "api/v1/namespaces/NAMESPACE/pods/NAME".
func (s *Server) Set(at string, object any) error {
	data, err := json.Marshal(object)
	if err != nil {
		return err
	}
	var fields Object
	if err := json.Unmarshal(data, &fields); err != nil {
		return err
	}
	k, _ := parse("/" + at)
	s.mu.Lock()
	defer s.mu.Unlock()
	kind := "ADDED"
	if _, found := s.objects[k]; found {
		kind = "MODIFIED"
	}
	s.put(k, fields, kind)
	return nil
}

// Has reports whether an object exists.
func (s *Server) Has(at string) bool {
	k, _ := parse("/" + at)
	s.mu.Lock()
	defer s.mu.Unlock()
	_, found := s.objects[k]
	return found
}

// put stores an object and notifies watchers. The caller holds mu.
func (s *Server) put(k key, object Object, kind string) Object {
	s.version++
	object = maps.Clone(object)
	metadata, _ := object["metadata"].(Object)
	metadata = maps.Clone(metadata)
	if metadata == nil {
		metadata = Object{}
	}
	metadata["name"], metadata["resourceVersion"] = k.name, strconv.Itoa(s.version)
	if k.namespace != "" {
		metadata["namespace"] = k.namespace
	}
	if metadata["uid"] == nil {
		metadata["uid"] = fmt.Sprintf("uid-%d", s.version)
	}
	if owners := s.owners[k]; len(owners) > 0 {
		metadata["managedFields"] = managedFields(owners)
	}
	object["metadata"] = metadata
	if object["kind"] == nil { // typed objects may omit it
		version, _ := path.Split(strings.TrimPrefix(strings.TrimPrefix(k.resource, "apis/"), "api/"))
		object["apiVersion"], object["kind"] = strings.TrimSuffix(version, "/"), served[k.resource].Kind
	}
	if s.objects[k] = object; kind == "DELETED" {
		delete(s.objects, k)
		delete(s.owners, k)
	}
	s.events = append(s.events, event{s.version, kind, k, object})
	close(s.changed)
	s.changed = make(chan struct{})
	return object
}

func (s *Server) list(w http.ResponseWriter, k key, selected func(Object) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	items := []Object{}
	for at, object := range s.objects {
		if at.resource == k.resource && (k.namespace == "" || at.namespace == k.namespace) && selected(object) {
			items = append(items, object)
		}
	}
	answer(w, Object{"kind": "List", "apiVersion": "v1", "metadata": Object{"resourceVersion": strconv.Itoa(s.version)}, "items": items})
}

func (s *Server) watch(w http.ResponseWriter, r *http.Request, k key, selected func(Object) bool) {
	since, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	w.Header().Set("Content-Type", "application/json")
	flusher := http.NewResponseController(w)
	s.mu.Lock()
	disconnect := s.disconnect
	s.mu.Unlock()
	for {
		s.mu.Lock()
		events, changed := s.events, s.changed
		s.mu.Unlock()
		for _, e := range events {
			if e.version <= since || e.key.resource != k.resource || k.namespace != "" && e.key.namespace != k.namespace || !selected(e.object) {
				continue
			}
			if json.NewEncoder(w).Encode(Object{"type": e.kind, "object": e.object}) != nil {
				return
			}
		}
		if len(events) > 0 {
			since = max(since, events[len(events)-1].version)
		}
		if flusher.Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-disconnect:
			return
		case <-changed:
		}
	}
}

// parse splits a request path into a key and a subresource.
func parse(url string) (k key, subresource string) {
	parts := strings.Split(strings.Trim(url, "/"), "/")
	group := 2 // api/v1
	if parts[0] == "apis" {
		group = 3
	}
	k.resource, parts = strings.Join(parts[:group], "/"), parts[group:]
	if len(parts) > 2 && parts[0] == "namespaces" {
		k.namespace, parts = parts[1], parts[2:]
	}
	k.resource += "/" + parts[0]
	if len(parts) > 1 {
		k.name = parts[1]
	}
	if len(parts) > 2 {
		subresource = parts[2]
	}
	return k, subresource
}

// selector parses a field selector with one term.
func selector(term string) func(Object) bool {
	field, value, ok := strings.Cut(term, "=")
	if !ok {
		return func(Object) bool { return true }
	}
	return func(o Object) bool {
		has, _ := text(o, strings.Split(field, ".")...)
		return has == value
	}
}

// text returns the string at a field path.
func text(o Object, at ...string) (value string, ok bool) {
	for _, name := range at[:len(at)-1] {
		o, _ = o[name].(Object)
	}
	value, ok = o[at[len(at)-1]].(string)
	return value, ok
}

func answer(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(value)
}

func fail(w http.ResponseWriter, code int, reason string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(Object{"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": reason, "message": reason, "code": code})
}
