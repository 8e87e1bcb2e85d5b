package agent

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"rekindle/agent/node"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/ownunit"
)

// loadCandidate is loadPlanned with the image's layers as the publication leaves them. The agent restarts with those, so the turn's
// checks must see the plan that they lead to.
func (a *Agent) loadCandidate(ctx context.Context, now *node.Node, id string, admit rollout.Admit) (*node.Node, error) {
	next, err := a.loadPlanned(ctx, id, admit)
	if err != nil {
		return nil, err
	}

	coming := map[string][]byte{}
	for _, name := range ownunit.Changed(now.Want, next.Want) {
		if path.Ext(name) != layerExtension {
			continue
		}
		if coming[name], err = plannedContent(ctx, next, name); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if len(coming) == 0 {
		return next, nil
	}

	a.coming.Store(&coming)
	defer a.coming.Store(nil)
	if next, err = a.loadPlanned(ctx, id, admit); err != nil {
		return nil, fmt.Errorf("with the settings in %s: %w", strings.Join(slices.Sorted(maps.Keys(coming)), ", "), err)
	}
	return next, nil
}

// plannedContent returns what n's plan writes to a path. An empty layer sets nothing, so it also stands for one that the plan lacks.
func plannedContent(ctx context.Context, n *node.Node, name string) ([]byte, error) {
	for _, f := range n.Want.Files {
		switch {
		case f.Path == name && f.From != "":
			return n.Engine.Secrets.Read(ctx, string(f.From))
		case f.Path == name:
			return []byte(f.Content), nil
		}
	}
	for _, asset := range n.Want.Assets {
		if asset.Path == name {
			return n.Objects.Read(ctx, asset.Object)
		}
	}
	return nil, nil
}
