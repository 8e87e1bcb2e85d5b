package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// maxVars limits the size of a /debug/vars response. Real responses are far smaller.
const maxVars = 4 << 20

// Progress is the leader's view of a member's log.
type Progress struct {
	ID uint64
	// Confirmed is the Raft match index: the last index that the member acknowledged to this leader. A new leader starts at 0.
	Confirmed uint64
	// Follows is true while the member accepts entries from the leader. It turns false a few seconds after the member stops responding.
	Follows bool
}

// Progress returns the leader's view of each member's log. The gRPC API does not expose that, so it reads /debug/vars.
func (c *Client) Progress(ctx context.Context) ([]Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	conn, err := c.target(ctx)
	if err != nil {
		return nil, fmt.Errorf("progress: %w", err)
	}
	health, err := conn.health(ctx)
	if err != nil {
		return nil, fmt.Errorf("progress: %s: status: %w", conn.Name, err)
	}
	data, err := c.variables(ctx, conn)
	if err != nil {
		return nil, fmt.Errorf("progress: %s: %w", conn.Name, err)
	}
	all, err := parseProgress(data, health.ID)
	if err != nil {
		return nil, fmt.Errorf("progress: %s: %w", conn.Name, err)
	}
	return all, nil
}

func (c *Client) variables(ctx context.Context, conn *memberConn) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(conn.URL, "/")+"/debug/vars", nil)
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return io.ReadAll(io.LimitReader(response.Body, maxVars))
}

// parseProgress parses /debug/vars and checks that it comes from the given leader.
func parseProgress(data []byte, leader uint64) ([]Progress, error) {
	var vars struct {
		Raft struct {
			ID       string `json:"id"`
			Progress map[string]struct {
				Match uint64 `json:"match"`
				State string `json:"state"`
			} `json:"progress"`
		} `json:"raft.status"`
	}
	if err := json.Unmarshal(data, &vars); err != nil {
		return nil, fmt.Errorf("its variables: %w", err)
	}
	if vars.Raft.ID != strconv.FormatUint(leader, 16) || len(vars.Raft.Progress) == 0 {
		return nil, fmt.Errorf("its Raft status does not show %x as the leader", leader)
	}
	var all []Progress
	for text, p := range vars.Raft.Progress {
		id, err := strconv.ParseUint(text, 16, 64)
		if err != nil {
			return nil, fmt.Errorf("member %q: %w", text, err)
		}
		all = append(all, Progress{ID: id, Confirmed: p.Match, Follows: p.State != "StateProbe"})
	}
	slices.SortFunc(all, func(a, b Progress) int { return cmp.Compare(a.ID, b.ID) })
	return all, nil
}
