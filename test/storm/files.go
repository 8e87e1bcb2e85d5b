package storm

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"

	"rekindle/test/storm/drawn"
)

// afterFile is what may happen to a master while a damaged file is published.
var afterFile = []struct {
	kind string
	do   action
}{
	{kind: "kill-agent", do: killAgent},
	{kind: "reboot-master", do: reboot(masters)},
	{kind: "terminate-master", do: terminate(masters, 1)},
}

// publishFile publishes a damaged content for a file of the agent's start, or for one that a node has below /etc. Then a master's agent
// has to start again, and the correction follows.
func publishFile(ctx context.Context, s *storm, h *Happening) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	nodes := s.Nodes()
	if len(nodes) == 0 {
		return errLeftOut
	}
	root := nodes[h.Pick%len(nodes)].Root
	present, err := drawn.Files(root, "/etc")
	if err != nil || len(present) == 0 { // the node has ended meanwhile
		return errLeftOut
	}

	seed := uint64(h.Pick)
	random := rand.New(rand.NewPCG(seed, 4))
	name := drawn.Name(seed, drawn.StartFiles)
	if random.IntN(2) == 0 {
		name = drawn.Path(seed, present)
	}
	damage, next := drawn.Damages[random.IntN(len(drawn.Damages))], afterFile[random.IntN(len(afterFile))]
	h.note(fmt.Sprintf("%s: %s, then %s", name, damage, next.kind))
	s.log("it publishes %s", h.Notes[0])

	bad := maps.Clone(s.settings)
	bad["files"] = []map[string]string{{"path": name, "content": damage.Content(seed, root, name)}}
	if !bad.areValidOver(s.original) { // not even --force publishes it
		return errLeftOut
	}
	if err := s.publishAndWatch(ctx, h, bad); err != nil {
		return err
	}

	s.happen(ctx, &Happening{Event: Event{Kind: next.kind, Pick: 2 * h.Pick}}, next.do) // an odd pick would also break the agent's tags
	pass(ctx, h.Length)
	return s.publish(ctx, s.settings)
}
