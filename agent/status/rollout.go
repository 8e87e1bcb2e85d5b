package status

import "time"

// Rollout is the node's part in the roll-out of publications. See docs/explanations/rollouts.md.
type Rollout struct {
	Publication string        `json:"publication"`      // the one that the node runs and has accepted; empty without a manifest
	Serial      int           `json:"serial,omitempty"` // its serial number
	Newest      string        `json:"newest,omitempty"` // the newest publication, while the node does not run it
	Phase       string        `json:"phase,omitempty"`  // the node's last trial: `trying`, `passed`, `returning` or `returned`
	Waits       string        `json:"waits,omitempty"`  // what the node waits for: its turn, the window or a component
	Roles       []RolloutRole `json:"roles"`            // the progress of each role, on masters and etcd nodes
}

// RolloutRole is how far the nodes of one role are with the newest publication.
type RolloutRole struct {
	Role    string    `json:"role"`    // the role's name
	State   string    `json:"state"`   // its state, as in docs/reference/cluster-status.md#rolloutroles
	Since   time.Time `json:"since"`   // when it last made progress
	Done    int       `json:"done"`    // how many of its nodes run the newest publication
	Waiting int       `json:"waiting"` // how many do not
}

// SetRollout records the node's part in the roll-out.
func (r *Recorder) SetRollout(now Rollout) {
	now = sanitizedCopy(now, nodeTextLimit)
	r.update(func(s *Status) { s.Rollout = &now })
}
