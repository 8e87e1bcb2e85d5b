package apply

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/plan"
)

// etcdMode lets the user that etcd runs as read its configuration, which holds no secret.
const etcdMode = 0o644

// OtherEtcdError means that the member of main could start, and another member could not.
type OtherEtcdError struct{ Err error }

func (e *OtherEtcdError) Error() string { return e.Err.Error() }
func (e *OtherEtcdError) Unwrap() error { return e.Err }

// prepareEtcd prepares all members concurrently, because other nodes may need this one's part in each cluster. An error of main
// ends the others. Theirs waits for main, and is an *OtherEtcdError if main is prepared.
func (a *pass) prepareEtcd(ctx context.Context) error {
	if a.Etcd == nil {
		return errors.New("etcd: no reconciler is configured")
	}
	configs := make([][]byte, len(a.plan.Etcd))
	others := make([]error, len(a.plan.Etcd))
	var hasMain atomic.Bool
	hasMain.Store(!slices.ContainsFunc(a.plan.Etcd, isMain))
	group, ctx := errgroup.WithContext(ctx)
	for i, member := range a.plan.Etcd {
		group.Go(func() error {
			ctx, done := withWait(ctx, a.limit.Etcd, "etcd "+member.Name+": prepare", "a decision on how member "+member.Member+" starts")
			defer done()
			var err error
			first := func() bool { return isMain(member) || hasMain.Load() }
			configs[i], err = a.Etcd.Prepare(ctx, member, a.readPending, first) // its error names the cluster
			if !isMain(member) {
				others[i] = err
				return nil
			}
			hasMain.Store(err == nil)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if err := cmp.Or(others...); err != nil {
		return &OtherEtcdError{Err: err}
	}
	for i, member := range a.plan.Etcd {
		a.addFile(member.ConfigPath, etcdMode, configs[i])
		a.sums[member.ConfigPath] = sumOf(withoutInitialCluster(configs[i]), etcdMode)
		a.rec.Etcd[member.Name] = memberSum(member)
	}
	return nil
}

func isMain(member plan.Etcd) bool { return member.Name == "main" }

// readPending returns the pending content of a certificate, and reads any other file from disk.
func (a *pass) readPending(path string) ([]byte, error) {
	if h := a.issued[path]; h.Content != nil {
		return h.Content, nil
	}
	return a.Host.Read(path)
}

// previewEtcd replaces prepareEtcd in a preview. It assumes that an existing configuration is correct if the plan's member is unchanged.
func (a *pass) previewEtcd() error {
	for _, member := range a.plan.Etcd {
		content, err := a.Host.Read(member.ConfigPath)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			a.addChange(Change{Kind: "etcd", Name: member.Name, Action: "prepare", Detail: "it has no configuration yet"})
		case err != nil:
			return err
		case a.rec.Etcd[member.Name] != memberSum(member):
			a.addChange(Change{Kind: "etcd", Name: member.Name, Action: "prepare", Detail: "its member differs from what was applied last"})
			a.changed[member.ConfigPath] = true
			fallthrough
		default:
			a.addFile(member.ConfigPath, etcdMode, content)
			a.sums[member.ConfigPath] = sumOf(withoutInitialCluster(content), etcdMode)
		}
	}
	return nil
}

// withoutInitialCluster returns the part of etcd's configuration that warrants a restart. etcd reads the initial-cluster lines only when
// it has no data, so changing "new" to "existing" must not restart the first member.
func withoutInitialCluster(config []byte) []byte {
	var rest []byte
	for line := range bytes.Lines(config) {
		if !bytes.HasPrefix(line, []byte("initial-cluster")) {
			rest = append(rest, line...)
		}
	}
	return rest
}

// needsRestart reports whether writing f changes what a unit was started with.
func (a *pass) needsRestart(f File) (bool, error) {
	if !slices.ContainsFunc(a.plan.Etcd, func(m plan.Etcd) bool { return m.ConfigPath == f.Path }) {
		return true, nil
	}
	now, err := a.Host.Read(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return !bytes.Equal(withoutInitialCluster(now), withoutInitialCluster(f.Content)), err
}

func memberSum(m plan.Etcd) string {
	data, err := json.Marshal(m)
	if err != nil { // a YAML value with no JSON form, such as a mapping with non-string keys
		data = fmt.Appendf(nil, "%#v", m)
	}
	return hexSum(data)
}
