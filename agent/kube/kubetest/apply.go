package kubetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/merge"
	"sigs.k8s.io/structured-merge-diff/v6/typed"
)

// updater tracks field ownership with the real API server's code. Each kind has one version and no schema, so lists are atomic.
var updater = (&merge.UpdaterBuilder{Converter: oneVersion{}}).BuildUpdater()

const version = "v1"

type oneVersion struct{}

// Convert implements merge.Converter.
func (oneVersion) Convert(o *typed.TypedValue, _ fieldpath.APIVersion) (*typed.TypedValue, error) {
	return o, nil
}

// IsMissingVersionError implements merge.Converter.
func (oneVersion) IsMissingVersionError(error) bool { return false }

// apply handles a server-side apply. The caller holds mu.
func (s *Server) apply(w http.ResponseWriter, r *http.Request, k key, current, wanted Object) {
	if k.namespace != "" && s.objects[key{"api/v1/namespaces", "", k.namespace}] == nil {
		fail(w, http.StatusNotFound, "NotFound")
		return
	}
	owners := s.owners[k]
	if len(owners) == 0 && current != nil {
		owners = update(nil, current, fieldpath.ManagedFields{}, `"before-first-apply" using `+version)
	}
	live, errLive := typed.DeducedParseableType.FromUnstructured(content(current))
	config, errConfig := typed.DeducedParseableType.FromUnstructured(wanted)
	if err := errors.Join(errLive, errConfig); err != nil {
		fail(w, http.StatusBadRequest, err.Error())
		return
	}
	query := r.URL.Query()
	merged, owners, err := updater.Apply(live, config, version, owners.Copy(), strconv.Quote(query.Get("fieldManager")), query.Get("force") == "true")
	if conflicts := merge.Conflicts(nil); errors.As(err, &conflicts) {
		refuse(w, conflicts)
		return
	}
	if err != nil {
		fail(w, http.StatusBadRequest, err.Error())
		return
	}
	next := content(current)
	if merged != nil {
		next, _ = merged.AsValue().Unstructured().(Object)
	}
	if current != nil && reflect.DeepEqual(next, content(current)) && owners.Equals(s.owners[k]) {
		answer(w, current)
		return
	}
	if query.Has("dryRun") {
		answer(w, next)
		return
	}
	s.owners[k] = owners
	answer(w, s.put(k, next, map[bool]string{true: "MODIFIED", false: "ADDED"}[current != nil]))
}

// refuse responds with the conflicting field managers, in the API server's format.
func refuse(w http.ResponseWriter, conflicts merge.Conflicts) {
	var causes []metav1.StatusCause
	for _, c := range conflicts {
		causes = append(causes, metav1.StatusCause{Type: metav1.CauseTypeFieldManagerConflict, Message: "conflict with " + c.Manager, Field: c.Path.String()})
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusConflict)
	status := apierrors.NewApplyConflict(causes, conflicts.Error()).Status()
	status.APIVersion, status.Kind = "v1", "Status" // without these a client does not look at the causes
	_ = json.NewEncoder(w).Encode(status)
}

// track records field ownership for changes other than apply. It skips objects that were never applied.
func (s *Server) track(r *http.Request, k key, current, next Object, subresource string) {
	if len(s.owners[k]) == 0 {
		return
	}
	manager := r.URL.Query().Get("fieldManager")
	if manager == "" {
		manager = r.UserAgent()
	}
	owner := strconv.Quote(manager)
	if subresource != "" {
		owner += fmt.Sprintf(" with subresource %q", subresource)
	}
	s.owners[k] = update(current, next, s.owners[k], owner+" using "+version)
}

func update(current, next Object, owners fieldpath.ManagedFields, manager string) fieldpath.ManagedFields {
	live, errLive := typed.DeducedParseableType.FromUnstructured(content(current))
	changed, errChanged := typed.DeducedParseableType.FromUnstructured(content(next))
	if errors.Join(errLive, errChanged) != nil {
		return owners
	}
	_, after, err := updater.Update(live, changed, version, owners.Copy(), manager)
	if err != nil {
		return owners
	}
	return after
}

// content returns an object without its server-populated fields.
func content(o Object) Object {
	o = maps.Clone(o)
	if o == nil {
		return Object{}
	}
	if metadata, ok := o["metadata"].(Object); ok {
		metadata = maps.Clone(metadata)
		for _, field := range []string{"managedFields", "resourceVersion", "uid"} {
			delete(metadata, field)
		}
		o["metadata"] = metadata
	}
	return o
}

// managedFields lists the managers that applied or updated an object.
func managedFields(owners fieldpath.ManagedFields) (all []any) {
	for _, owner := range slices.Sorted(maps.Keys(owners)) {
		quoted, _ := strconv.QuotedPrefix(owner)
		manager, _ := strconv.Unquote(quoted)
		operation := metav1.ManagedFieldsOperationUpdate
		if owners[owner].Applied() {
			operation = metav1.ManagedFieldsOperationApply
		}
		all = append(all, Object{"manager": manager, "operation": string(operation)})
	}
	return all
}
