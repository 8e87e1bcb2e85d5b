package status

import "time"

// Rollout is the node's part in the roll-out of publications.
type Rollout struct {
	Publication string        `json:"publication"`      // the one that the node has accepted; "" for a store without a manifest
	Serial      int           `json:"serial,omitempty"` // its serial number
	Newest      string        `json:"newest,omitempty"` // the newest one, if the node does not run it yet
	Phase       string        `json:"phase,omitempty"`  // of its trial
	Waits       string        `json:"waits,omitempty"`  // what it waits for
	Roles       []RolloutRole `json:"roles"`            // on masters and etcd nodes
}

// RolloutRole is how far the nodes of one role are with the newest publication.
type RolloutRole struct {
	Role    string    `json:"role"`
	State   string    `json:"state"`
	Since   time.Time `json:"since"` // the last progress
	Done    int       `json:"done"`
	Waiting int       `json:"waiting"`
}

// SetRollout records the node's part in the roll-out.
func (r *Recorder) SetRollout(now Rollout) {
	now = sanitizedCopy(now, nodeTextLimit)
	r.update(func(s *Status) { s.Rollout = &now })
}
