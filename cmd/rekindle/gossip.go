package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/discovery/gossip"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/operator/etcd/access"
)

// gossipFlags are the flags shared by all `rekindle gossip` subcommands.
type gossipFlags struct {
	shared *globalFlags
	at     access.Remote
}

func gossipCommand(shared *globalFlags) *cobra.Command {
	command := &cobra.Command{
		Use:   "gossip",
		Short: "show and rotate the keys that encrypt gossip between nodes",
		Long: `The keys are kept in the store, in discovery/keyring.json. The first master creates them automatically.
See docs/guides/gossip-key.md.

On a node these commands use the node's configuration. Elsewhere, pass --store; credentials come from the AWS SDK. If
discovery.gossip.keyring names another location, run them on a node: keys lists the keys, and rotate prints the steps to take.`,
	}
	flags := &gossipFlags{shared: shared}
	for _, subcommand := range []*cobra.Command{gossipKeysCommand(flags), gossipRotateCommand(flags)} {
		storeFlags(subcommand.Flags(), &flags.at)
		command.AddCommand(subcommand)
	}
	return command
}

// gossipContext holds the keyring that a subcommand works on.
type gossipContext struct{ *access.Keys }

// open reads the keys from --store if it is set, and this node's keys otherwise.
func (f *gossipFlags) open(c *cobra.Command) (*gossipContext, error) {
	if err := checkStore(f.at); err != nil {
		return nil, err
	}
	read := f.storeKeys
	if f.at.Store == "" {
		read = access.NodeKeys
	}
	keys, err := read(c.Context(), f.shared.options(c.ErrOrStderr()))
	switch {
	case errors.Is(err, store.ErrAbsent) && !keys.External:
		return nil, exit{exitNotYet, fmt.Errorf("%s has no %s: the first master creates it, unless discovery.gossip.keyring names "+
			"another place; in that case, run this command on a node", keys.Place, storekey.Keyring)}
	case err != nil:
		return nil, err
	}
	return &gossipContext{keys}, nil
}

// storeKeys reads the keys from the store that the flags specify.
func (f *gossipFlags) storeKeys(ctx context.Context, options access.Options) (*access.Keys, error) {
	opened, err := access.AtStore(ctx, options, f.at)
	if err != nil {
		return nil, err
	}
	k := &access.Keys{Place: opened.Place, Store: opened.Store}
	k.Ring, k.Version, err = gossip.ReadKeyring(ctx, k.Store)
	return k, err
}

// keyList is what `gossip keys` prints. It holds no secret.
type keyList struct {
	Store string      `json:"store"`          // or the reference that discovery.gossip.keyring names
	Keys  []listedKey `json:"keys"`           // the primary one first
	Next  string      `json:"next,omitempty"` // step of the rotation that is under way

	external bool // the operator manages the keyring and takes the next step
}

type listedKey struct {
	ID      string    `json:"id"`
	Made    time.Time `json:"made"`
	Primary bool      `json:"primary"`
}

func gossipKeysCommand(flags *gossipFlags) *cobra.Command {
	var format output
	command := &cobra.Command{
		Use:   "keys",
		Short: "list the IDs of the keys, and the next step of a rotation",
		Long: `Shows when each key was created and which one is primary, but never a key itself. Exits with 3 during a rotation, and if
there are no keys.`,
		Example: `  rekindle gossip keys
  rekindle gossip keys --store s3://my-bucket/prod --format json | jq -r .next`,
		RunE: func(c *cobra.Command, _ []string) error {
			d, err := flags.open(c)
			if err != nil {
				return err
			}
			list := d.list()
			return format.print(c.OutOrStdout(), list, func() { list.print(c.OutOrStdout()) }, exitCodeUnless(list.Next == "", exitNotYet))
		},
	}
	format.add(command)
	return command
}

func (d *gossipContext) list() keyList {
	l := keyList{Store: d.Place, external: d.External, Keys: []listedKey{{d.Ring.Primary.ID, d.Ring.Primary.Made, true}}}
	for _, key := range d.Ring.Others {
		l.Keys = append(l.Keys, listedKey{key.ID, key.Made, false})
	}
	_, l.Next, _ = d.Ring.Next()
	return l
}

func (l keyList) print(w io.Writer) {
	rows := [][]string{{"KEY", "MADE", "USE"}}
	for _, key := range l.Keys {
		use := "understood"
		if key.Primary {
			use = "primary: encrypts outgoing messages"
		}
		rows = append(rows, []string{key.ID, key.Made.UTC().Format(time.RFC3339), use})
	}
	printTable(w, rows)
	next := "next: nothing; `rekindle gossip rotate` replaces the key"
	switch {
	case l.Next != "" && l.external:
		next = fmt.Sprintf("next: %s; change %s so, five minutes after the step before", l.Next, l.Store)
	case l.Next != "":
		next = "next: " + l.Next + "; a master does that about five minutes after the step before"
	case l.external:
		next = fmt.Sprintf("next: nothing; %s is yours to change: docs/guides/gossip-key.md has the steps", l.Store)
	}
	fmt.Fprintln(w, next)
}

func gossipRotateCommand(flags *gossipFlags) *cobra.Command {
	var yes bool
	command := &cobra.Command{
		Use:   "rotate",
		Short: "rotate the gossip key without disconnecting any node",
		Long: `Adds a new key, which all nodes accept within three minutes. The masters then make it the primary key and drop the old one,
which takes about five minutes each. Exits with 3 if a rotation is already in progress, or if discovery.gossip.keyring names
a keyring that you manage.`,
		Example: `  rekindle gossip rotate
  rekindle gossip rotate --store s3://my-bucket/prod --yes`,
		RunE: func(c *cobra.Command, _ []string) error {
			d, err := flags.open(c)
			if err != nil {
				return err
			}
			return d.rotate(c.Context(), yes, c.OutOrStdout())
		},
	}
	command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return command
}

func (d *gossipContext) rotate(ctx context.Context, yes bool, w io.Writer) error {
	if d.External {
		return fmt.Errorf("nothing was done: discovery.gossip.keyring is %s, which the agent does not write. Update it in three steps, "+
			"five minutes apart: add a new key, make it primary, remove the old key; docs/guides/gossip-key.md "+
			"describes the format, and `rekindle gossip keys` shows the next step", d.Place)
	}
	next, err := d.Ring.Rotate(time.Now())
	if errors.Is(err, gossip.ErrRotating) {
		return exit{exitNotYet, fmt.Errorf("%w; next: %s; see `rekindle gossip keys`", err, d.list().Next)}
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "%s in %s gets a new key. The masters make it the primary key, and then drop key %s: each step about five\n"+
		"minutes after the one before. A node that cannot read the store in that time is cut off from gossip until it can.\n",
		storekey.Keyring, d.Place, d.Ring.Primary.ID)
	if err := confirm(yes, "yes", w); err != nil {
		return err
	}
	fresh := next.Others[0]
	err = gossip.WriteKeyring(ctx, d.Store, next, d.Version)
	if errors.Is(err, store.ErrConflict) {
		// If a response was lost, the conflicting write may be our own.
		if now, _, again := gossip.ReadKeyring(ctx, d.Store); again == nil && slices.Contains(now.Others, fresh) {
			err = nil
		} else {
			err = errors.New("nothing was done: somebody else changed the keys meanwhile; see `rekindle gossip keys`")
		}
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "added: key %s. The masters end the rotation within about ten minutes: `rekindle gossip keys` then shows only that key.\n", fresh.ID)
	return nil
}
