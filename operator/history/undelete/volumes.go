package undelete

import (
	"context"
	"fmt"

	"rekindle/agent/kube"
	"rekindle/operator/history/objects"
)

// volumeName returns the volume that a claim had, or "".
func (o *Object) volumeName() string {
	if o.Type != claims || o.Stored == nil {
		return ""
	}
	return objects.Text(o.Stored, "spec", "volumeName")
}

// bind settles which volume a new claim gets, and returns the volume's step if it needs one. A claim whose volume still exists keeps
// naming it. It then waits, where an empty volume would let a database start anew.
func bind(claim *Step, volume *Object) []Step {
	const policy = "persistentVolumeReclaimPolicy"
	name := claim.volumeName()
	claim.Note = "with its volume " + name
	cannot := func(why string) []Step {
		claim.Note = "it stays Pending until it can have its volume " + name
		return []Step{{Object: volume, Action: Cannot, Note: why}}
	}

	switch {
	case volume == nil:
		claim.Note = fmt.Sprintf("its volume %s did not exist then", name)
		return nil
	case volume.Problem != "":
		return cannot(volume.Problem)
	case volume.Live == nil && objects.Text(volume.Stored, "spec", policy) == "Retain":
		next, note := fresh(volume)
		return []Step{{Object: volume, Action: Create, New: next, Note: note}}
	case volume.Live == nil:
		remove(claim.New, "spec", "volumeName")
		claim.Note = "it gets a new, EMPTY volume"
		if source := objects.Text(claim.New, "spec", "dataSourceRef", "name"); source != "" {
			claim.Note = "it gets a new volume, with only the data of " + source
		}
		return []Step{{Object: volume, Action: Cannot, Note: "its reclaim policy has deleted it with its data"}}
	}

	holder := func(field string) string { return objects.Text(volume.Live, "spec", "claimRef", field) }
	switch {
	case !lives(volume.Live):
		return cannot("it is being deleted")
	case holder("name") == "":
		return nil
	case holder("name") != claim.Name || holder("namespace") != claim.Namespace:
		return cannot(fmt.Sprintf("the claim %s/%s has it now", holder("namespace"), holder("name")))
	case holder("uid") == "": // an interrupted run has reserved it
		return nil
	case objects.Text(volume.Live, "spec", policy) != "Retain":
		return cannot("its data is about to be deleted: set its " + policy + " to Retain at once, and plan again")
	}
	return []Step{{Object: volume, Action: Reserve, Note: fmt.Sprintf("for the claim %s/%s", claim.Namespace, claim.Name)}}
}

// reserve has a released volume wait for a claim of the same name. It fails if the volume has changed since the plan.
func (c *Cluster) reserve(ctx context.Context, volume *Object) error {
	return c.Client.Merge(ctx, kube.Namespaces.GroupVersion().WithResource(volumes), "", volume.Name, map[string]any{
		"metadata": map[string]any{"resourceVersion": volume.Live.GetResourceVersion()},
		"spec":     map[string]any{"claimRef": map[string]any{"uid": nil, "resourceVersion": nil}},
	}, "")
}
