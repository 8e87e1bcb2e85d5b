package status

import "time"

// StoreCheck says whether the store has all that new nodes need. Only the leading master has one.
type StoreCheck struct {
	At      time.Time `json:"at,omitzero"`       // when the last complete check ran
	Objects int       `json:"objects"`           // how many objects it covered
	Faults  int       `json:"faults"`            // how many things new nodes cannot get; `StoreIncomplete` names them
	Unknown string    `json:"unknown,omitempty"` // why the last check was incomplete
}

// SetStoreCheck records the check of the store. nil withdraws it.
func (r *Recorder) SetStoreCheck(now *StoreCheck) {
	if now != nil {
		now = new(sanitizedCopy(*now, nodeTextLimit))
	}
	r.update(func(s *Status) { s.StoreCheck = now })
}
