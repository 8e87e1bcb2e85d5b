package status

import "slices"

// Addon is a file with objects that this node applies to the cluster.
type Addon struct {
	File    string `json:"file"`             // a file of the store, or of a built-in add-on
	Objects int    `json:"objects"`          // number of objects in the file
	Failed  int    `json:"failed,omitempty"` // objects that do not match the file; 1 if the file is unreadable
	// State is `applied`, `failed` (partly or wholly), `waiting` (for a Helm hook, another file or new pods),
	// `suspended` (by you), `kept` (somebody else installed it), `held` (until you release it)
	// or `left` (the file is gone, but objects remain).
	State string `json:"state"`
	Error string `json:"error,omitempty"` // what failed, with file, line and the API server's message
	Note  string `json:"note,omitempty"`  // why it has that state, or differences that somebody else made and the agent keeps

	Publication string `json:"publication,omitempty"` // the ID of the publication that it was applied from
}

// The states of an add-on's file.
const (
	AddonApplied = "applied"
	AddonFailed  = "failed"  // partly, or as a whole
	AddonKept    = "kept"    // someone else installed it in the cluster
	AddonHeld    = "held"    // not applied: the store had the file before the cluster had add-ons
	AddonWaiting = "waiting" // for a Helm hook, for another file, or for new pods before old objects go
	AddonLeft    = "left"    // the file was removed, but its objects that hold data remain

	AddonSuspended = "suspended" // an operator has told the masters to leave its add-on alone
)

// SetAddons replaces the list of add-ons. Nil means that another node applies them.
func (r *Recorder) SetAddons(addons []Addon) {
	r.update(func(s *Status) { s.Addons = slices.Clone(addons) })
}

// AddonObjects counts the applied and failed objects of all add-ons.
func (s *Status) AddonObjects() (applied, failed int) {
	for _, a := range s.Addons {
		failed += a.Failed
		if a.State == AddonApplied || a.State == AddonFailed {
			applied += max(a.Objects-a.Failed, 0)
		}
	}
	return applied, failed
}
