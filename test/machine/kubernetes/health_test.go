//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/test/machine/region"
)

// healthy runs `rekindle health` on each node, then waits until no Node has a problem condition and no agent has a warning.
func healthy(ctx context.Context, w *world) error {
	var errs []error
	for _, m := range w.Machines() {
		out, err := m.Run(ctx, "sh", "-c", "rekindle health || [ $? = 2 ]") // 2: this kernel does not expose all the data
		if err != nil {
			errs = append(errs, err)
		}
		w.Logf("%s %s\n%s", m.Group, m.ID, out)
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return w.Await(ctx, "healthy nodes", func(ctx context.Context) error {
		out, err := w.Kubectl(ctx, "get", "nodes", "-o", `jsonpath={.items[*].status.conditions[?(@.type=="RekindleProblem")].status}`)
		if n := strings.Count(out, "False"); err == nil && n != len(w.Machines()) {
			err = fmt.Errorf("%d of %d say that they have no problem: %q", n, len(w.Machines()), out)
		}
		if warned := w.warned(""); err == nil && len(warned) > 0 {
			err = fmt.Errorf("warnings: %q", warned)
		}
		return err
	})
}

// replaceOnRequest requests a minion's replacement, as its agent would after ten minutes of failure. TestSick covers real failures.
func replaceOnRequest(ctx context.Context, w *world) error {
	all := w.Machines()
	minion := all[slices.IndexFunc(all, func(m *region.Machine) bool { return m.Group == "minion" })]
	client, err := w.Client()
	if err != nil {
		return err
	}
	request := &nodecontroller.ReplaceRequest{Check: "disk", Since: time.Now()}
	return w.Await(ctx, "its termination", func(ctx context.Context) error {
		if !slices.Contains(w.Machines(), minion) {
			return nil
		}
		return errors.Join(errors.New("it still runs"), nodecontroller.RequestReplacement(ctx, client, minion.ID, request)) // repeated, because the healthy agent withdraws the request
	})
}
