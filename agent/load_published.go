package agent

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"rekindle/agent/health/probe/reach"
	"rekindle/agent/node"
)

// checkOwnSettings tries the files that a publication would put among the image's settings. Once they lie there, the node reads every
// publication with them, and so also the correction.
func (a *Agent) checkOwnSettings(ctx context.Context, id string, next *node.Node) error {
	coming, err := a.comingLayers(ctx, next)
	if err != nil || len(coming) == 0 {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, checkStoreWithin)
	defer cancel()
	later := newAgent(a.options)
	later.coming = coming
	then, err := later.loadPlanned(ctx, id, nil)
	if err == nil {
		err = a.checkStore(ctx, then)
	}
	if err == nil {
		err = reach.Lost(ctx, cloudOf(next), next.Clients, then.Clients)
	}
	if err != nil {
		return fmt.Errorf("with the settings in %s the node would be cut off: %w", strings.Join(slices.Sorted(maps.Keys(coming)), ", "), err)
	}
	return nil
}

// comingLayers returns the files of n's plan that the agent will read as its settings, by path, unless they are in place.
func (a *Agent) comingLayers(ctx context.Context, n *node.Node) (coming map[string][]byte, err error) {
	coming = map[string][]byte{}
	for _, f := range n.Want.Files {
		if path.Dir(f.Path) != node.ConfigDir || path.Ext(f.Path) != layerExtension {
			continue
		}

		data := []byte(f.Content)
		if f.From != "" {
			if data, err = n.Engine.Secrets.Read(ctx, string(f.From)); err != nil {
				return nil, fmt.Errorf("%s: %s: %w", f.Path, f.From, err)
			}
		}
		if present, err := a.Host.Read(f.Path); err != nil || !bytes.Equal(present, data) {
			coming[f.Path] = data
		}
	}
	return coming, nil
}
