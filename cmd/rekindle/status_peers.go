package main

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/agent/status/display"
	"rekindle/internal/human"
)

// peersPath is the file in which the agent lists the known nodes.
const peersPath = "/run/rekindle/peers.json"

// peersFlags are the flags of `status --peers`.
type peersFlags struct {
	on            bool
	roles, states []string
}

func (f *peersFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.on, "peers", false, "show the cluster's nodes that this node knows")
	c.Flags().StringSliceVar(&f.roles, "role", nil, "with --peers: only nodes with these roles")
	c.Flags().StringSliceVar(&f.states, "state", nil, "with --peers: only nodes in these states: alive, suspect, dead, left")
}

func (f *peersFlags) check(c *cobra.Command) error {
	known := []string{string(peer.Alive), string(peer.Suspect), string(peer.Dead), string(peer.Left)}
	for _, state := range f.states {
		if !slices.Contains(known, state) {
			return exit{exitUsage, fmt.Errorf("--state %q: use %s", state, strings.Join(known, ", "))}
		}
	}
	for name, needsPeers := range map[string]bool{"role": true, "state": true, "wait": false, "timeout": false} {
		switch {
		case !c.Flags().Changed(name):
		case needsPeers && !f.on:
			return exit{exitUsage, fmt.Errorf("--%s requires --peers", name)}
		case !needsPeers && f.on:
			return exit{exitUsage, fmt.Errorf("--%s and --peers: use one of them", name)}
		}
	}
	return nil
}

// print writes the peers as a table or as JSON, and exits with 3 if the list is stale.
func (f *peersFlags) print(c *cobra.Command, path string, format output) error {
	peers, err := status.ReadPeers(path)
	if errors.Is(err, fs.ErrNotExist) {
		return exit{exitNotYet, fmt.Errorf("%s: the agent has not started discovery since this node booted; "+
			"`rekindle status` shows its state; if it is not running: systemctl start rekindle", path)}
	}
	if err != nil {
		return err
	}
	view := display.PeersView{Roles: f.roles, States: f.states}
	if isTerminal, width := terminal(c.OutOrStdout()); isTerminal {
		view.Color, view.Width = human.Colors(c.OutOrStdout()), width
	}
	text := func() { _ = display.WritePeers(c.OutOrStdout(), peers, view) }
	return format.print(c.OutOrStdout(), peers.Filter(f.roles, f.states), text, exitCodeUnless(!peers.Stale(time.Now()), exitNotYet))
}
