package region

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"

	"rekindle/test/fake/cloud"
	"rekindle/test/machine/nspawn"
)

// WithoutMachine is the tag of an instance for which the test boots a machine of its own.
const WithoutMachine = "without-machine"

// launched creates an instance's machine. Like the other callbacks, it runs on the cloud's goroutine.
func (r *Region) launched(i *cloud.Instance) {
	r.roles.Store(i.PrivateIP, i.Tags()["rekindle:role"])
	if i.Tags()[WithoutMachine] != "" {
		return
	}

	m, err := r.newMachine(i)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.errs = append(r.errs, fmt.Errorf("%s: %w", i.ID, err))
		return
	}
	r.machines[i.ID] = m
	r.start(m)
}

// power returns a callback that applies a power operation to an instance's machine.
func (r *Region) power(do func(*Machine)) func(*cloud.Instance) {
	return func(i *cloud.Instance) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if m := r.machines[i.ID]; m != nil {
			do(m)
		}
	}
}

// terminated kills an instance's machine and removes its network and disk.
func (r *Region) terminated(i *cloud.Instance) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m := r.machines[i.ID]; m != nil {
		delete(r.machines, i.ID)
		r.errs = append(r.errs, m.end())
	}
}

func (r *Region) newMachine(i *cloud.Instance) (m *Machine, err error) {
	m = &Machine{Instance: i}
	var six []netip.Addr
	if i.IPv6.IsValid() {
		six = append(six, i.IPv6)
	}
	if m.Net, err = r.Net.Attach(i.PrivateIP, six...); err != nil {
		return nil, err
	}
	err = r.setCards(m)
	for _, prefix := range i.Prefixes {
		err = errors.Join(err, m.Net.Assign(prefix))
	}
	l, errIMDS := m.Net.ListenIMDS(context.Background())
	if err = errors.Join(err, errIMDS); err != nil {
		return nil, errors.Join(err, m.Net.Close())
	}
	m.imds = cloud.ServeOn(context.Background(), l, r.Cloud.IMDS(i.ID))
	m.dir = filepath.Join(r.Dir, "machines", i.ID)
	if err := os.MkdirAll(m.dir, 0o755); err != nil {
		return nil, err
	}
	o := nspawn.Options{Name: i.ID, Base: r.Image, Dir: m.dir, Namespace: m.Net.Namespace(), Files: map[string]string{Trusted: r.trust}}
	o.Favoured = i.Tags()["rekindle:role"] == "master" // real minions cannot starve their masters
	if i.Tags()[withoutAgent] != "" {
		o.Files["/etc/systemd/system/rekindle.service"] = "" // an empty unit is masked
	}
	maps.Copy(o.Files, imageFiles[i.ImageID])
	if r.Prepare != nil {
		if err := r.Prepare(&o); err != nil {
			return nil, err
		}
	}
	if m.Machine, err = nspawn.New(o); err != nil {
		return nil, err
	}
	m.ctx, m.stop = context.WithCancel(context.Background())
	return m, nil
}
