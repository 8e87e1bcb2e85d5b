package past

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd/history"
)

// Inexact is a time around which nothing was stored for a while. The writes after From, up to To, may be older or newer than it.
type Inexact struct {
	At       Moment
	From, To history.Point // To is zero if the history ends before the time
}

func (i Inexact) String() string {
	if i.To.Revision == 0 {
		return fmt.Sprintf("%s is not exact: the store ends at %s, and the cluster may have written since", i.At, i.From)
	}
	return fmt.Sprintf("%s is not exact: the history cannot tell when the writes between %s and %s were made", i.At, i.From, i.To)
}

// Exactness returns nil if the state at a moment lacks at most the writes of the last two deltas. A revision is always exact.
func (p *Past) Exactness(ctx context.Context, m Moment) (*Inexact, error) {
	if m.Time.IsZero() {
		return nil, nil
	}

	from, to, err := p.History.Around(ctx, m.Time)
	deltas := cmp.Or(p.Deltas, config.Default().Etcd.Backup.Deltas)
	if err != nil || m.Time.Sub(from.Stored) <= 2*deltas+time.Second {
		return nil, err
	}
	return &Inexact{At: m, From: from, To: to}, nil
}
