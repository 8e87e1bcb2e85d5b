package rollout

// Kind is a group of nodes that get the same plan from a publication. A proof holds for one kind.
type Kind struct {
	Role string `json:"role"`
	Pool string `json:"pool,omitempty"`
	Arch string `json:"arch,omitempty"` // amd64 or arm64; "" if a node of an earlier release has not said
}

// String returns the kind's key in the record.
func (k Kind) String() string { return k.Role + "/" + k.Pool + "/" + k.Arch }

// Standing is what the record knows about a kind.
type Standing struct {
	Kind
	Stable string `json:"stable,omitempty"` // the publication that a new node boots
	Booted string `json:"booted,omitempty"` // the last stable one with which a machine has also booted
	Progress
}
