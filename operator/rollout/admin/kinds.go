package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/internal/human"
)

// Kind is how far the nodes of one role, pool and architecture are with the candidate.
type Kind struct {
	record.Kind
	// State is one of a role's states; a kind without nodes is `untried`, or `empty` if it has proved the candidate.
	State   record.State       `json:"state"`
	Stable  assets.Publication `json:"stable,omitzero"` // the publication that its new nodes boot
	Done    int                `json:"done"`            // how many nodes run the candidate
	Waiting int                `json:"waiting"`         // how many do not
	Why     string             `json:"why,omitempty"`   // why they wait
}

// kinds lists the record's kinds. One without nodes is untried, unless it has proved the candidate before they left.
func (s State) kinds() []Kind {
	all := []Kind{}
	for _, key := range slices.Sorted(maps.Keys(s.Record.Kinds)) {
		from := s.Record.Kinds[key]
		if from.State == record.Untried && from.Stable == s.Record.Candidate().Short() {
			from.State = record.Empty
		}
		all = append(all, Kind{
			Kind:  record.Kind{Role: human.OneLine(from.Role), Pool: human.OneLine(from.Pool), Arch: human.OneLine(from.Arch)},
			State: record.State(human.OneLine(string(from.State))), Stable: s.Record.Find(from.Stable).Publication,
			Done: from.Done, Waiting: from.Waiting, Why: human.OneLine(from.Why),
		})
	}
	return all
}

// AddUnusedPools adds the pools that have a section in the store's cluster.yaml, and no kind in the record. It adds none if the masters
// record no kinds, or if the file cannot be read.
func (s *Summary) AddUnusedPools(ctx context.Context, from store.Records) {
	if len(s.Kinds) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	data, _, err := from.Get(ctx, node.ClusterFile)
	if err != nil {
		return
	}

	for _, pool := range config.Resolve(config.Layer{Name: node.ClusterFile, Data: data}).Sections.Pools {
		if !slices.ContainsFunc(s.Kinds, func(k Kind) bool { return k.Pool == pool }) {
			s.Kinds = append(s.Kinds, Kind{Kind: record.Kind{Pool: human.OneLine(pool)}, State: record.Untried})
		}
	}
}
