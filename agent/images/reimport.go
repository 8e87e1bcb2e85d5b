package images

import (
	"context"
	"log/slog"
	"slices"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

// importUnit imports the store's container images at boot. A role without it has no images or imports them itself.
const importUnit = "rekindle-images.service"

// Imports reports whether a plan has images that the agent imports.
func Imports(want *plan.Plan) bool {
	return slices.ContainsFunc(want.Units, func(u plan.Unit) bool { return u.Name == importUnit && u.State == plan.Started })
}

// Reimport imports the images that containerd has lost, whether they were removed by hand or lost with their disk. It returns them as
// drift, also on error.
func Reimport(ctx context.Context, h *host.Host, want *plan.Plan, logger *slog.Logger) (changes []apply.Change, err error) {
	if !Imports(want) {
		return nil, nil
	}
	archives, err := Archives(h)
	if err != nil {
		return nil, err
	}
	importer := Importer{Host: h, Run: OnNode(h), Logger: logger}
	done, err := importer.Sync(ctx, archives)
	for _, path := range done.Imported {
		changes = append(changes, apply.Change{Kind: "images", Name: path, Action: "import", Drift: true,
			Detail: "containerd had lost some of them"})
	}
	if err != nil {
		err = reasons.Fail(reasons.ApplyFailed, "read `journalctl -u containerd.service`; the agent keeps retrying", err)
	}
	return changes, err
}
