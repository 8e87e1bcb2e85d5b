package load

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

// upPath has the configuration that `rekindle up` has handed over.
const upPath = "/var/lib/rekindle/up.yaml"

// upPollInterval is how often the agent checks whether a script has called `rekindle up`.
const upPollInterval = 500 * time.Millisecond

// userData returns the layers from user-data, followed by those from `rekindle up`. A user-data script may run after the agent starts,
// so userData waits for it to call `rekindle up`. On error it still returns the readable layers.
func (l *Loader) userData(ctx context.Context, metadata *facts.Metadata, timeout time.Duration) (layers []config.Layer, err error) {
	ctx, span := progress.Step(ctx, "imds: user-data")
	defer func() { span.Done(err) }()
	data, err := metadata.UserData(ctx)
	if err != nil {
		return nil, err
	}
	layers, kind, problems := config.UserData(data)
	if err := l.reportProblems(problems); err != nil {
		return layers, err
	}
	up, err := l.upLayers(ctx, kind == config.KindScript, timeout)
	return append(layers, up...), err
}

// upLayers returns the layers from `rekindle up`. If a script is expected to call it, upLayers waits for that.
func (l *Loader) upLayers(ctx context.Context, expected bool, timeout time.Duration) ([]config.Layer, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for first := true; ; first = false {
		data, err := l.Host.Read(upPath)
		if err == nil {
			layers, _, problems := config.Read(upPath, data)
			return layers, l.reportProblems(problems)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if !expected {
			return nil, nil
		}
		if first {
			defer progress.Waiting(ctx, "user-data: rekindle up", "the script in user-data to hand a configuration over")()
		}
		if sleep.For(ctx, upPollInterval) != nil {
			return nil, reasons.Fail(reasons.ConfigInvalid,
				"call `rekindle up` in the script, or read its output: /var/log/cloud-init-output.log",
				fmt.Errorf("user-data is a script, and it has not called `rekindle up` within %s", timeout))
		}
	}
}

// HandOver saves a configuration for the agent of the node at root. It implements `rekindle up`.
func HandOver(ctx context.Context, root string, data []byte) error {
	return node.WriteDurably(ctx, host.New(root), upPath, data, 0o600)
}
