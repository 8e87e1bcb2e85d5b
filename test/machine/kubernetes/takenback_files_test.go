//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
)

// TestFilesAreTakenBack publishes files without which a new agent cannot reach the store, while the running one notices nothing. The
// only master must go back to its image's file, and take the correction.
func TestFilesAreTakenBack(t *testing.T) {
	const bundle, resolver = "/etc/rekindle/ca.pem", "/etc/resolv.conf"
	o := options
	o.Force = true
	o.Machine = func(m *nspawn.Options) error {
		m.Files[bundle], m.Files[resolver] = m.Files[region.Trusted], region.ResolvConf
		m.Files["/etc/rekindle/agent.env"] = "AWS_CA_BUNDLE=" + bundle + "\n"
		delete(m.Files, region.Trusted)
		return nil
	}

	life(t, o, []step{
		{"two nodes reach AWS by its names", bootLimit, func(ctx context.Context, w *world) error {
			stop, err := w.ServeNames(ctx)
			if err != nil {
				return err
			}
			t.Cleanup(stop)

			w.UserData = region.NamedYAML
			return launch(1, 1)(ctx, w)
		}},
		{"a Deployment of six serves", 3 * time.Minute, func(ctx context.Context, w *world) error {
			return errors.Join(deploy(ctx, w), w.settle(ctx))
		}},

		{"the master goes back from a CA bundle that is cut short", 8 * time.Minute, func(ctx context.Context, w *world) error {
			whole := w.Authority()
			return errors.Join(w.Change(ctx, o, publishedFile(bundle, whole[:len(whole)/2])), w.goesBackTo(ctx, bundle, whole))
		}},
		{"a correction follows the bundle", 5 * time.Minute, func(ctx context.Context, w *world) error {
			return errors.Join(w.Change(ctx, o, publishedFile(correctionPath, bundle)), w.isCorrected(ctx, bundle, w.Authority()))
		}},

		{"the master goes back from a wrong resolver", 8 * time.Minute, func(ctx context.Context, w *world) error {
			wrong := publishedFile(resolver, "nameserver 127.0.0.9\n")
			return errors.Join(w.Change(ctx, o, wrong), w.goesBackTo(ctx, resolver, region.ResolvConf))
		}},
		{"a correction follows the resolver", 5 * time.Minute, func(ctx context.Context, w *world) error {
			return errors.Join(w.Change(ctx, o, publishedFile(correctionPath, resolver)), w.isCorrected(ctx, resolver, region.ResolvConf))
		}},
	})
}

// correctionPath is the only file of a correction. It names the file that was damaged.
const correctionPath = "/etc/corrected"

func publishedFile(path, content string) string {
	return fmt.Sprintf("files: [{path: %s, content: %q}]\n", path, content)
}

// goesBackTo waits until the newest publication is refused, and all nodes have the image's file.
func (w *world) goesBackTo(ctx context.Context, path, original string) error {
	said, err := w.Rollout(ctx, "status", "--wait")
	w.Log("\n" + said)
	if err == nil {
		return errors.New("the publication has become stable")
	}
	return w.Await(ctx, "the image's file", func(context.Context) error { return w.allHaveFile(path, original) })
}

// isCorrected waits until all nodes have the correction of a file, start new pods, and are HEALTHY.
func (w *world) isCorrected(ctx context.Context, path, original string) error {
	if err := w.settle(ctx); err != nil {
		return err
	}
	if err := errors.Join(w.allHaveFile(correctionPath, path), w.allHaveFile(path, original)); err != nil {
		return err
	}

	if _, err := w.Kubectl(ctx, "rollout", "restart", "deployment/web"); err != nil {
		return err
	}
	if _, err := w.Kubectl(ctx, "rollout", "status", "deployment/web"); err != nil {
		return err
	}
	return errors.Join(names(ctx, w), saysHealthy(ctx, w))
}

func (w *world) allHaveFile(path, want string) error {
	all := w.Machines()
	if len(all) != w.size {
		return fmt.Errorf("got %d machines, want %d", len(all), w.size)
	}

	for _, m := range all {
		got, err := os.ReadFile(m.Path(path))
		if err != nil || string(got) != want {
			return errors.Join(err, fmt.Errorf("%s %s: %s: got %q, want %q", m.Group, m.ID, path, got, want))
		}
	}
	return nil
}
