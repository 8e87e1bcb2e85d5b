package access

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"

	"rekindle/agent/store"
	"rekindle/operator/etcd/admin"
)

// Etcd is one etcd cluster as a command sees it: its clients, the state that was last read from the store, and the command's output.
type Etcd struct {
	*Access
	admin.StoreState
	Operator *admin.Operator
	Out, Err io.Writer
}

// Refresh reads the state again.
func (e *Etcd) Refresh(ctx context.Context) (err error) {
	e.StoreState, err = e.Operator.Inspect(ctx)
	return err
}

// Printf prints formatted text and a newline.
func (e *Etcd) Printf(format string, args ...any) {
	fmt.Fprintf(e.Out, format+"\n", args...)
}

// QueryMembers queries the etcd members. If they cannot be queried, it returns nil and the reason.
func (e *Etcd) QueryMembers(ctx context.Context) (*admin.LiveStatus, string) {
	if e.Dial == nil {
		return nil, "etcd was not queried: only nodes that run a member have the certificates"
	}
	if e.Record == nil || len(e.Record.Endpoints()) == 0 {
		return nil, "etcd was not queried: there is no record of its members"
	}
	client, err := e.Dial(ctx, e.Record.Endpoints())
	if err != nil {
		return nil, "etcd was not queried: " + err.Error()
	}
	defer client.Close()
	live := admin.QueryMembers(ctx, client)
	return &live, ""
}

// Title returns the first line of a subcommand's output.
func (e *Etcd) Title() string {
	text := admin.Title(e.Record)
	if e.Unknown != nil {
		text = "the lineage cannot be read: " + e.Unknown.Error()
	}
	return fmt.Sprintf("etcd %s in %s: %s", e.Operator.Cluster, e.Place, text)
}

// HandleConflict prints the current lineage if a write lost a race. It returns other errors unchanged.
func (e *Etcd) HandleConflict(ctx context.Context, err error) error {
	if !errors.Is(err, store.ErrConflict) {
		return err
	}
	if err := e.Refresh(ctx); err != nil {
		return err
	}
	e.Printf("\nThe lineage changed meanwhile. It is now:\n%s", e.Title())
	return errors.New("nothing was done: review the current lineage before you try again")
}

// ConfirmationText returns the text that the user must type to confirm: the cluster's name if known, otherwise the etcd cluster's.
func (e *Etcd) ConfirmationText() string {
	if e.Cluster != "" {
		return e.Cluster
	}
	for _, m := range e.Record.Everyone() {
		u, err := url.Parse(m.PeerURL)
		if err != nil {
			continue
		}
		if _, name, ok := strings.Cut(u.Hostname(), ".etcd.internal."); ok {
			return name
		}
	}
	return e.Operator.Cluster
}

// Scratch returns the parent directory for a test restore.
func (e *Etcd) Scratch(given string) (string, error) {
	switch {
	case given != "":
		return given, nil
	case e.Spool != "":
		return e.Spool, os.MkdirAll(e.Spool, 0o700)
	}
	return os.TempDir(), nil
}
