package record

import "time"

// Request asks for a turn. A worker writes it to the annotation rekindle/restart.
type Request struct {
	What        string `json:"what"`
	Publication string `json:"of,omitempty"` // the publication
	// Drain asks for a drain first, which Kubernetes requires before a kubelet changes its minor version.
	Drain bool `json:"drain,omitempty"`
	// Ahead is set if the node would take the publication without its Kubernetes version, because a master has an older one.
	Ahead bool `json:"ahead,omitempty"`
	// AnyTime marks a restart that is not for a publication. It ignores the window, because a renewed CA must be trusted before it signs.
	AnyTime bool      `json:"anyTime,omitempty"`
	Asked   time.Time `json:"asked"`
}

// For returns the publication that the turn is for, or "".
func (r *Request) For() string {
	if r.AnyTime {
		return ""
	}
	return r.Publication
}

// Renewed returns was if that asks for the same as r, so that its answer stays valid. Otherwise Renewed returns r with the
// current time.
func (r Request) Renewed(was *Request) *Request {
	if was != nil {
		r.Asked = was.Asked
		if r == *was {
			return was
		}
	}
	r.Asked = time.Now().UTC().Truncate(time.Millisecond)
	return &r
}

// NodeRefusal is a node's statement that it has gone back from a publication.
type NodeRefusal struct {
	Publication string `json:"of"`
	Why         string `json:"why"`
}

// Answer is the reply to a Request. The zero value means that nobody has replied.
type Answer struct {
	Granted bool
	Waits   string // why the node has no turn
	Refused bool   // the publication is refused for the node's role
}
