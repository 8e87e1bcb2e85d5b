package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"rekindle/test/lab/binaries"
)

// released returns the options of the last release's image. It has the same assets.
func (o Options) released() Options {
	o.Assets, o.Dir = o.assets(), filepath.Join(o.Dir, "released")
	o.Binary = filepath.Join(o.Dir, "rekindle")
	return o
}

// publishReleased takes the repository, the commit and the assets.
const publishReleased = `git clone --quiet --shared --no-checkout "$1" source
git -C source checkout --quiet "$2"
./rekindle publish "$3" "dir://$PWD/store"`

// bakeReleased makes an image as the users of Options.Released did: that release publishes, packages and bakes.
func bakeReleased(ctx context.Context, o Options, trees []string) error {
	agent, err := binaries.Released(ctx, o.Released)
	if err != nil {
		return err
	}
	old := o.released()
	if err := copyFile(agent, old.Binary); err != nil {
		return err
	}

	publish := exec.CommandContext(ctx, "sh", "-ec", publishReleased, "sh", filepath.Dir(o.Module), o.Released, o.assets())
	publish.Dir, publish.Env = old.Dir, append(os.Environ(), "AWS_EC2_METADATA_DISABLED=true")
	if out, err := publish.CombinedOutput(); err != nil {
		return fmt.Errorf("release %s: %w\n%s", o.Released, err, out)
	}
	return bake(ctx, old, filepath.Join(old.Dir, "source"), trees)
}

// LeaveRelease gives the operator and all later instances this tree's agent, in place of that of Options.Released.
// No command may run meanwhile.
func (c *Cluster) LeaveRelease(o Options) {
	c.Binary = o.Binary
	c.image.Store(&o)
}
