package survival

import (
	"context"
	"path/filepath"
	"sync"

	"rekindle/test/lab/labtest"
)

// movable builds and publishes an agent and an etcd whose clock can be skewed per node.
var movable = sync.OnceValues(func() (labtest.Prepared, error) {
	ordinary, err := prepare()
	if err != nil {
		return ordinary, err
	}
	ctx, dir := context.Background(), filepath.Join(scratch, "clock")
	programs, err := ordinary.Programs.WithMovableClocks(ctx, dir)
	if err != nil {
		return labtest.Prepared{}, err
	}
	return labtest.Publish(ctx, dir, programs, roles...)
})
