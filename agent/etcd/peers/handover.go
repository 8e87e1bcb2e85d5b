package peers

import (
	"context"
	"errors"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"rekindle/internal/sleep"
)

// A leader drops the writes that reach it while it hands over (go.etcd.io/raft, stepLeader). Their clients wait seven seconds and fail.
// So the agents hold their members' clients back for that moment, and agree on it through etcd itself:
//
//  1. The agent that moves the leadership writes handoverKey, with the members' addresses.
//  2. Each member's agent holds back all other addresses, and answers below that key. The answer follows the member's earlier writes.
//  3. The first agent moves the leadership, and deletes the keys. The others then let their clients go on.
//
// Nothing depends on it. If an agent does not answer, the leadership moves all the same.
const handoverKey = "/rekindle/handover/"

// rollCall after the addresses asks for the answers alone. An agent that does not know the word holds its clients as in a handover.
const rollCall = "roll-call"

// The answers.
const (
	answerStays  = "stays"
	answerLeaves = "leaves"
)

const (
	// HoldLimit is the longest that clients are held back. TCP sends again after 0.2, 0.6, 1.4 and 3 s.
	HoldLimit = 1300 * time.Millisecond
	// answersWithin is how long a transfer waits for the agents. The transfer needs the rest of HoldLimit.
	answersWithin = 700 * time.Millisecond
	// proposesWithin is how long a member may take to propose a write that it has already received.
	proposesWithin = 30 * time.Millisecond
)

// Attended implements Cluster.
func (c *Client) Attended(ctx context.Context, id uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	conn, err := c.target(ctx)
	if err != nil {
		return false
	}

	answers, release, err := c.askAgents(ctx, conn, rollCall)
	release()
	return answers[id] != "" || errors.Is(err, rpctypes.ErrNoSpace)
}

// askAgents asks the members' agents to hold their clients back, or for a rollCall. It returns their answers, by member ID.
func (c *Client) askAgents(ctx context.Context, leader *memberConn, words ...string) (answers map[uint64]string, release func(), err error) {
	var addresses []string
	for _, conn := range c.conns {
		addresses = append(addresses, conn.Address)
	}
	release = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), HoldLimit)
		defer cancel()
		_, _ = leader.client.Delete(ctx, handoverKey, clientv3.WithPrefix()) // holds expire, and the next handover deletes the keys
	}

	asking, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	asked, err := leader.client.Put(asking, handoverKey, strings.Join(append(addresses, words...), " "))
	if err != nil {
		return nil, release, err
	}

	answers = map[uint64]string{}
	for batch := range leader.client.Watch(asking, handoverKey, clientv3.WithPrefix(), clientv3.WithRev(asked.Header.Revision+1)) {
		for _, event := range batch.Events {
			if id, err := strconv.ParseUint(strings.TrimPrefix(string(event.Kv.Key), handoverKey), 16, 64); err == nil {
				answers[id] = string(event.Kv.Value)
			}
		}
		if len(answers) >= len(c.conns) {
			break
		}
	}
	return answers, release, nil
}

// Attendant is an agent's part in handovers.
type Attendant struct {
	// Hold holds back the member's clients, except those at some addresses, until Release is called or HoldLimit has passed.
	Hold    func(except []netip.Addr)
	Release func()
	Leaves  func() bool // the member should not become the leader
}

// Attend takes part in handovers for one member, until ctx ends or the connection is lost. The caller then dials again, with
// its current certificates.
func (c *Client) Attend(ctx context.Context, own Endpoint, a Attendant) error {
	client, err := c.Local(own)
	if err != nil {
		return err
	}

	if _, err := c.Health(ctx, own); err != nil {
		return err
	}

	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		client.ActiveConnection().WaitForStateChange(ctx, connectivity.Ready)
		cancel()
	})

	for batch := range client.Watch(ctx, handoverKey) {
		if len(batch.Events) == 0 {
			err = errors.Join(err, batch.Err())
			continue
		}

		if last := batch.Events[len(batch.Events)-1]; last.Type == clientv3.EventTypePut {
			a.answer(ctx, client, last, batch.Header.MemberId)
		} else {
			a.Release()
		}
	}
	return err
}

func (a Attendant) answer(ctx context.Context, client *clientv3.Client, request *clientv3.Event, member uint64) {
	var except []netip.Addr
	for text := range strings.FieldsSeq(string(request.Kv.Value)) {
		if address, err := netip.ParseAddr(text); err == nil {
			except = append(except, address)
		}
	}
	if !strings.HasSuffix(string(request.Kv.Value), rollCall) {
		a.Hold(except)
	}

	ctx, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	_ = sleep.For(ctx, proposesWithin) // the write fails if ctx has ended

	answer := answerStays
	if a.Leaves() {
		answer = answerLeaves
	}
	stillAsked := clientv3.Compare(clientv3.ModRevision(handoverKey), "=", request.Kv.ModRevision)
	_, _ = client.Txn(ctx).If(stillAsked).Then(clientv3.OpPut(handoverKey+strconv.FormatUint(member, 16), answer)).Commit() // it is optional
}
