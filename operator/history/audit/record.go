package audit

import (
	"slices"
	"strings"
	"time"

	"rekindle/internal/human"
	"rekindle/operator/history/objects"
)

// Record is the part of an Event of audit.k8s.io/v1 that is searched or printed.
type Record struct {
	Time             time.Time `json:"stageTimestamp"`
	Verb, RequestURI string
	UserAgent        string
	User             struct{ Username string }
	ImpersonatedUser struct{ Username string }
	ObjectRef        struct{ Resource, APIGroup, APIVersion, Namespace, Name, Subresource string }
	ResponseStatus   struct{ Code int }
	// The API server marks a request for a deprecated API (apiserver, endpoints/metrics/metrics.go).
	Annotations struct {
		Deprecated string `json:"k8s.io/deprecated"`
		RemovedIn  string `json:"k8s.io/removed-release"`
	}

	Line []byte `json:"-"` // all of it, as the API server wrote it; only with Trail.KeepLines
	long extent // where a Line is that was not kept
}

// Who returns the user, and whom they have acted as.
func (r Record) Who() string { return human.Join(" as ", r.User.Username, r.ImpersonatedUser.Username) }

// What returns the object as kubectl names it, or else the request's path.
func (r Record) What() string {
	o := r.ObjectRef
	if o.Resource == "" {
		return r.RequestURI
	}
	inNamespace := o.Namespace != "" && o.Resource != objects.Namespaces
	return human.Join("/", o.Resource, o.Name, o.Subresource) + human.When(inNamespace, " -n "+o.Namespace)
}

// Filter selects records. Its empty fields match all.
type Filter struct {
	User   string // a part of Who, in any case
	Verbs  []string
	Object objects.Ref // with its type as kubectl takes it
}

// Matches reports whether the filter selects a record. The deletion of a collection counts as that of each name.
func (f Filter) Matches(r Record) bool {
	o, ofMany := r.ObjectRef, r.Verb == deleteCollection
	switch {
	case len(f.Verbs) > 0 && !slices.Contains(f.Verbs, r.Verb) && !(ofMany && slices.Contains(f.Verbs, "delete")):
		return false
	case f.Object.Name != "" && f.Object.Name != o.Name && (o.Name != "" || !ofMany):
		return false
	case f.Object.Namespace != "" && f.Object.Namespace != r.namespace():
		return false
	case f.Object.Type != "" && !objects.Names(f.Object.Type, o.Resource+"."+o.APIGroup):
		return false
	}
	return strings.Contains(strings.ToLower(r.Who()), strings.ToLower(f.User))
}

// namespace counts a Namespace as its own content.
func (r Record) namespace() string {
	if r.ObjectRef.Resource == objects.Namespaces {
		return r.ObjectRef.Name
	}
	return r.ObjectRef.Namespace
}

const deleteCollection = "deletecollection"

// Verbs are those of requests for objects, and of other requests (apiserver, requestinfo.go).
var Verbs = []string{"get", "list", "watch", "create", "update", "patch", "delete", deleteCollection, "proxy", "post", "put", "head", "options"}
