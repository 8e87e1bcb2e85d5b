package undelete

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"rekindle/operator/history/objects"
)

const (
	madeAgain = "its controller makes it again"
	getsOwner = "it gets its owner again"
)

var (
	// ofMachines describe what runs now. An old copy would be wrong: a Node's pod network may belong to another one.
	ofMachines = []string{"nodes", "csinodes", "volumeattachments", "resourceslices", "ipaddresses", "certificatesigningrequests"}
	// withData return although a controller owns them, because it would make them empty or with other values.
	withData = []string{claims, objects.Secrets, "configmaps"}
	// holders return although a controller owns them, because data cannot be created without them.
	holders = []string{objects.Namespaces, objects.Definitions, accounts}
)

// leftOut says why an object is not brought back, or returns "".
func (f *Facts) leftOut(o *Object) string {
	controller := metav1.GetControllerOf(o.Stored)
	made := controller != nil && !adopted(o, controller)
	switch {
	case slices.Contains(ofMachines, o.Type):
		return "it describes a machine as it was"
	case hasFinished(o):
		return "it had finished, and would run again"
	case o.Ref != f.Root && seemsDone(o):
		return "it seems to have done its work, and would do it again: undelete it by name if you want that"
	case o.Stored.GetDeletionTimestamp() != nil && o.Ref != f.Root:
		return "it was already being deleted"
	case o.Type == pods && made:
		return madeAgain
	case f.named(o.Ref):
		return ""
	case controller != nil && controller.Kind == "Pod":
		return madeAgain
	case made && !slices.Contains(withData, o.Type) && !slices.Contains(holders, o.Type):
		return madeAgain
	case o.Type == "configmaps" && o.Name == rootAuthority:
		return madeAgain
	case o.Type == "endpoints" && o.Stored.GetLabels()["endpoints.kubernetes.io/managed-by"] != "":
		return madeAgain
	}
	return ""
}

// operatorOf returns the custom resource whose controller should make an object again under the same name, or nil.
func (f *Facts) operatorOf(o *Object) *metav1.OwnerReference {
	controller := metav1.GetControllerOf(o.Stored)
	if controller == nil || !isCustom(controller) || !f.expects(o) || o.Type == pods {
		return nil
	}
	return controller
}

// expects reports whether an object is left to a controller that should give it the same name.
func (f *Facts) expects(o *Object) bool {
	return f.leftOut(o) == madeAgain && o.Stored.GetGenerateName() == ""
}

func hasFinished(o *Object) bool {
	status, _ := o.Stored.Object["status"].(map[string]any)
	if o.Type == pods {
		return status["phase"] == "Succeeded" || status["phase"] == "Failed"
	}

	final := []any{"Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"}
	return o.Type == jobs && slices.ContainsFunc(objects.Items(status["conditions"]), func(c map[string]any) bool {
		return c["status"] == "True" && slices.Contains(final, c["type"])
	})
}

// seemsDone recognises custom resources that stand for one run, such as a pipeline's, a database's restore or a volume's snapshot.
func seemsDone(o *Object) bool {
	has := func(field string) bool { return objects.Text(o.Stored, "status", field) != "" }
	ended := slices.ContainsFunc([]string{"completionTime", "completionTimestamp", "finishedAt", "boundVolumeSnapshotContentName"}, has)
	return o.IsCustom() && (ended || slices.Contains([]string{"succeeded", "completed"}, strings.ToLower(objects.Text(o.Stored, "status", "phase"))))
}

// fresh returns the object without what the API server and controllers had given it, and a note on what will differ.
func fresh(o *Object) (next *unstructured.Unstructured, note string) {
	next = o.Stored.DeepCopy()
	remove(next, "metadata", "uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp",
		"deletionGracePeriodSeconds", "ownerReferences", "finalizers", "managedFields")
	if !o.IsCustom() { // a custom resource's status may be ordinary data
		delete(next.Object, "status")
	}
	remove(next, "metadata.labels", OwnerlessLabel)
	next.SetLabels(labels.Merge(next.GetLabels(), labels.Set{Label: string(o.Stored.GetUID())}))

	switch {
	case o.Type == jobs:
		forgetSelector(next)
		return next, "it had not finished, and starts from its beginning"
	case o.Type == pods:
		remove(next, "spec", "nodeName", "ephemeralContainers", "priority")
	case o.Type == claims:
		remove(next, "metadata.annotations", "pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller",
			"volume.kubernetes.io/selected-node")
	case o.Type == volumes: // with the UID of a deleted claim, its reclaim policy would apply at once
		remove(next, "spec.claimRef", "uid", "resourceVersion")
		remove(next, "metadata.labels", Label)
		return next, "it works only if its disk still exists"
	case o.Type == services && objects.Text(next, "spec", "type") == "LoadBalancer":
		return next, "it gets a new load balancer, with another address"
	case o.account().Name != "":
		remove(next, "data", "token")
		remove(next, "metadata.annotations", "kubernetes.io/service-account.uid")
		return next, "it gets a new token"
	}
	return next, ""
}

// forgetSelector removes the labels that the API server has made from a Job's UID.
func forgetSelector(job *unstructured.Unstructured) {
	if manual, _, _ := unstructured.NestedBool(job.Object, "spec", "manualSelector"); manual {
		return
	}
	remove(job, "spec", "selector")
	for _, path := range []string{"metadata.labels", "spec.template.metadata.labels"} {
		remove(job, path, "controller-uid", "batch.kubernetes.io/controller-uid")
	}
}

// remove deletes fields below a dotted path.
func remove(o *unstructured.Unstructured, path string, fields ...string) {
	for _, field := range fields {
		unstructured.RemoveNestedField(o.Object, append(strings.Split(path, "."), field)...)
	}
}
