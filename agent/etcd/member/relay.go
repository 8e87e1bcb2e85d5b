package member

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/etcd/relay"
	"rekindle/agent/host/nft"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

const (
	// learnerPoll is how often the agent's memory is checked for a promotion. The old voter leaves about a second after that.
	learnerPoll = 100 * time.Millisecond
	// redirectLasts is how long the API server's connections go to the relay without an agent. It outlasts the agent's restart.
	redirectLasts = time.Minute
)

// relayWhileLearner lets the API server use the only voter whenever this node's member is a learner, until ctx ends.
func (m Local) relayWhileLearner(ctx context.Context, member plan.Etcd) {
	for ruled := true; ctx.Err() == nil; { // an earlier agent may have left its rule
		voter, known := m.soleVoter(ctx, member)
		pause := learnerPoll
		switch {
		case voter != nil:
			ruled = true
			if err := m.relayTo(ctx, member, voter.Endpoint()); err != nil && ctx.Err() == nil {
				m.Logger.Warn("the API server cannot use the only voter, so this master stays a learner: check that nftables has NAT",
					"etcd", member.Name, "error", err)
				pause = node.RetryPause
			}
		case known && ruled:
			ruled = false
			_ = m.redirect(ctx, member, 0, 0) // a rule that is left also expires
			m.Recorder.Etcd(member.Name, func(e *status.Etcd) { e.StandsBy = false })
		}
		_ = sleep.For(ctx, pause) // the loop ends with ctx
	}
}

// soleVoter returns the only voter if this node's member is a learner, or nil. known is false without the lineage.
func (m Local) soleVoter(ctx context.Context, member plan.Etcd) (voter *etcd.Member, known bool) {
	ctx, cancel := context.WithTimeout(ctx, redirectLasts/4)
	defer cancel()
	record, _, err := m.reconciler.RecentLineage(ctx, member.Name, redirectLasts/4)
	if err != nil || record == nil {
		_ = sleep.For(ctx, watchEvery) // each attempt is a request now
		return nil, false
	}
	return record.SoleVoterBeside(m.cloud.Instance.ID), true
}

// relayTo returns when the member votes, when the voter has changed, or when ctx ends.
func (m Local) relayTo(ctx context.Context, member plan.Etcd, voter peers.Endpoint) error {
	o := relay.Options{Address: "127.0.0.1", To: voter}
	if m.Host.Simulated() {
		o.Address = member.Address
	}
	var err error
	if o.Client, o.Server, err = m.relayTLS(ctx, member); err != nil {
		return err
	}
	r, err := relay.Listen(ctx, o)
	if err != nil {
		return err
	}
	defer r.Close()
	m.Logger.Info("the API server uses the only voter while this member is a learner", "etcd", member.Name, "voter", voter.Name)

	var renewed time.Time
	for {
		if now, known := m.soleVoter(ctx, member); known && (now == nil || now.Endpoint() != voter) {
			return m.redirect(ctx, member, r.Port, 0)
		}
		if time.Since(renewed) > redirectLasts/4 {
			if err := m.redirect(ctx, member, r.Port, redirectLasts); err != nil {
				return err
			}
			renewed = time.Now()
		}
		if err := sleep.For(ctx, learnerPoll); err != nil { // the rule stays, because the API server would otherwise settle on the learner
			return err
		}
	}
}

// relayTLS returns the relay's settings as a client and as a server. The relay has the certificate of the member that it stands for.
func (m *Members) relayTLS(ctx context.Context, member plan.Etcd) (client, server *tls.Config, err error) {
	if client, err = m.etcdTLS(ctx, member); client == nil {
		return nil, nil, err
	}

	files, _ := member.Base["client-transport-security"].(map[string]any)
	server, err = pki.ClientTLS(m.Host.Read, fmt.Sprint(files["cert-file"]), fmt.Sprint(files["key-file"]), member.TrustedCA)
	if err != nil {
		return nil, nil, err
	}
	server.ClientCAs, server.ClientAuth = server.RootCAs, tls.RequireAndVerifyClientCert
	return client, server, nil
}

// redirectPath is the file that stands for the packet filter on a simulated node. It has the port that replaces another.
func redirectPath(port int) string { return fmt.Sprint("/run/rekindle/redirect-", port) }

// redirect sends new local connections to a member to another port, for a time. The port 0 removes the rules.
func (m *Members) redirect(ctx context.Context, member plan.Etcd, to uint16, limit time.Duration) error {
	rule := nft.Redirect{Port: uint16(member.ClientPort)} //nolint:gosec // it is a port
	switch simulated := m.Host.Simulated(); {
	case simulated && limit > 0:
		return node.WriteDurably(ctx, m.Host, redirectPath(member.ClientPort), fmt.Append(nil, to), 0o644)
	case simulated:
		if err := m.Host.Remove(redirectPath(member.ClientPort)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	case to == 0:
		return rule.End()
	}
	return rule.Begin(to, limit)
}
