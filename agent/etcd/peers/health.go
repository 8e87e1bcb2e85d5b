package peers

import (
	"context"
	"fmt"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Health is the status that one member reports.
type Health struct {
	Name      string // of the endpoint
	ClusterID uint64
	ID        uint64
	Leader    uint64 // the leader's ID; 0: no leader
	IsLeader  bool
	Learner   bool
	RaftIndex uint64 // committed
	Applied   uint64
	Revision  int64
	DBSize    int64 // bytes of the file, which the quota counts
	DBInUse   int64 // bytes of it that a defragmentation would leave
	Quota     int64 // bytes; negative: none
	Errors    []string
	Version   string
}

// Health queries one member's status, which needs no quorum. It returns ErrNotDefined if c does not have that endpoint.
func (c *Client) Health(ctx context.Context, e Endpoint) (Health, error) {
	conn, err := c.connTo(e)
	if err != nil {
		return Health{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	health, err := conn.health(ctx)
	if err != nil {
		return Health{}, fmt.Errorf("%s: status: %w", e.Name, err)
	}
	return health, nil
}

func (conn *memberConn) health(ctx context.Context) (Health, error) {
	s, err := conn.maintenance.Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return Health{}, rpctypes.Error(err)
	}
	return HealthOf(conn.Name, s), nil
}

// HealthOf converts a status response to a Health.
func HealthOf(name string, s *pb.StatusResponse) Health {
	return Health{
		Name: name, ClusterID: s.Header.ClusterId, ID: s.Header.MemberId,
		Leader: s.Leader, IsLeader: s.Leader != 0 && s.Leader == s.Header.MemberId, Learner: s.IsLearner,
		RaftIndex: s.RaftIndex, Applied: s.RaftAppliedIndex, Revision: s.Header.Revision,
		DBSize: s.DbSize, DBInUse: s.DbSizeInUse, Quota: s.DbSizeQuota,
		Errors: s.Errors, Version: s.Version,
	}
}

// lag is how many committed entries a healthy member may still have to apply. etcd itself refuses writes at 5000.
const lag = 1000

// Problem returns what is wrong with a member, or "". It ignores a full database, which only affects new writes.
func (h Health) Problem() string {
	if h.Leader == 0 {
		return "has no leader"
	}
	if h.RaftIndex > h.Applied+lag {
		return fmt.Sprintf("has %d log entries to apply", h.RaftIndex-h.Applied)
	}
	for _, e := range h.Errors {
		if !strings.Contains(e, "alarm:"+pb.AlarmType_NOSPACE.String()) {
			return "reports " + e
		}
	}
	return ""
}

// Condition returns "ok", or the problems that the member reports.
func (h Health) Condition() string {
	switch {
	case len(h.Errors) > 0:
		return strings.Join(h.Errors, "; ")
	case h.Leader == 0:
		return "has no leader"
	}
	return "ok"
}

// Answer is the result of one member's status request.
type Answer struct {
	Health // Name is set even on error
	Err    error
}

// Healths queries all endpoints in parallel and returns the results in order. A member of another cluster yields ErrOtherServer.
func (c *Client) Healths(ctx context.Context) []Answer {
	answers := make([]Answer, len(c.conns))
	var group sync.WaitGroup
	for i, conn := range c.conns {
		group.Go(func() {
			health, err := c.Health(ctx, conn.Endpoint)
			if err == nil {
				err = c.checkCluster(health.ClusterID)
			}
			health.Name = conn.Name
			answers[i] = Answer{health, err}
		})
	}
	group.Wait()
	return answers
}

// healths returns the health of the members that respond.
func (c *Client) healths(ctx context.Context) []Health {
	var all []Health
	for _, a := range c.Healths(ctx) {
		if a.Err != nil {
			c.logger.Debug("a member did not report its status", "member", a.Name, "error", a.Err)
			continue
		}
		all = append(all, a.Health)
	}
	return all
}

// CountHealthy returns the number of members that respond and have a leader.
func (c *Client) CountHealthy(ctx context.Context) (healthy int) {
	for _, h := range c.healths(ctx) {
		if h.Leader != 0 {
			healthy++
		}
	}
	return healthy
}

// member returns the connection that h came from.
func (c *Client) member(h Health) *memberConn {
	for _, conn := range c.conns {
		if conn.Name == h.Name {
			return conn
		}
	}
	return nil
}
