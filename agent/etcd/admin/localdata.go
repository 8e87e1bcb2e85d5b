package etcd

import (
	"context"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
)

// LocalData describes the contents of a member's directory.
type LocalData struct {
	Found   datadir.Found
	Self    string         // the member's own name, if the data is sound
	Members []peers.Member // the member list, if the data is sound
}

// InspectLocalData inspects a member's directory as the agent does before starting etcd, and reads its membership.
func InspectLocalData(ctx context.Context, dir string, o datadir.Options) (LocalData, error) {
	found, members, err := datadir.Members(ctx, dir, o)
	h := LocalData{Found: found}
	for _, m := range members {
		if uint64(m.ID) == found.ID {
			h.Self = m.Name
		}
		h.Members = append(h.Members, peers.Member{
			ID: uint64(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner,
		})
	}
	return h, err
}
