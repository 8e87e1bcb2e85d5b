package storm

import (
	"context"
	"fmt"
	"time"
)

// pullNewImage publishes an image, and has every node's containerd pull it at once.
func (s *storm) pullNewImage(ctx context.Context) error {
	name := fmt.Sprint("example.com/storm:", time.Now().Unix())
	if err := s.change(ctx, func(settings) error { return s.AddImage(ctx, name) }); err != nil {
		return err
	}

	for _, n := range s.Nodes() {
		if err := s.Pull(ctx, n.ID, name); err != nil {
			return fmt.Errorf("%s cannot pull a new image: %w", n.ID, err)
		}
	}
	return s.awaitWhole(ctx, nil)
}
