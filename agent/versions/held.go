package versions

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Held is what running pods hold, as the plans of healthy masters have it. It is not a part of
// Record, because masters of 0.2.0 drop unknown fields when they write that. Only values with which
// a master was healthy get here, so a value that keeps a component from starting can be corrected.
type Held struct {
	// Settings are those that have a rule.
	Settings map[plan.Setting][]string `json:"settings,omitempty"`
	// Ever has all that an API server has accepted, unless it is revoked. Its first issuer is the
	// one with which the last writer signs.
	Ever Tokens `json:"ever,omitzero"`
	// Servers has what each API server accepts, by instance. Masters of 0.2.0 have no entry.
	Servers map[string]Tokens `json:"servers,omitempty"`
}

// rule says how a setting may change in a running cluster.
type rule struct {
	setting plan.Setting
	name    string // as the operator writes it
	allows  func(now, was []string) bool
	why     string // takes the old value
}

// rules has the pod network before its masks, because it decides which of them a plan has.
var rules = []rule{
	{
		setting: plan.Domain,
		name:    "the kubelet's clusterDomain",
		allows:  slices.Equal[[]string],
		why:     "running pods resolve names in %s",
	},
	{
		setting: plan.DNSZones,
		name:    "the zones of `kubernetes` in CoreDNS's Corefile,",
		allows:  func(now, was []string) bool { return slices.Contains(now, was[0]) },
		why:     "running pods resolve names in %s",
	},
	{
		setting: plan.Services,
		name:    "kube-apiserver --service-cluster-ip-range",
		allows:  func(now, was []string) bool { return extends(now, was, equal) },
		why:     "existing Services have addresses in %s",
	},
	{
		setting: plan.EtcdPrefix,
		name:    "kube-apiserver --etcd-prefix",
		allows:  slices.Equal[[]string],
		why:     "the cluster's objects are below %s",
	},
	{
		setting: plan.Pods,
		name:    "kube-controller-manager --cluster-cidr",
		allows:  func(now, was []string) bool { return extends(now, was, contains) },
		why:     "nodes have networks in %s",
	},
	{
		setting: plan.MaskIPv4,
		name:    "kube-controller-manager --node-cidr-mask-size",
		allows:  slices.Equal[[]string],
		why:     "nodes have a /%s each, and with another size two can get the same addresses",
	},
	{
		setting: plan.MaskIPv6,
		name:    "kube-controller-manager --node-cidr-mask-size-ipv6",
		allows:  slices.Equal[[]string],
		why:     "nodes have a /%s each, and with another size two can get the same addresses",
	},
}

// check returns an error if the setting cannot change from was to now.
func (r rule) check(now, was map[plan.Setting][]string) error {
	next, old := now[r.setting], was[r.setting]
	if len(next) == 0 || !isKnown(old) || r.allows(next, old) {
		return nil
	}

	why := fmt.Sprintf(r.why, strings.Join(old, ", "))
	if !isKnown(next) {
		return fmt.Errorf("%s cannot be checked, and %s: give the manifest as content, not with from",
			r.name, why)
	}
	return fmt.Errorf("%s %s: %s: restore that value where extraArgs, a patch, a file or an overlay "+
		"sets it", r.name, strings.Join(next, ", "), why)
}

func isKnown(values []string) bool { return len(values) > 0 && values[0] != plan.Unreadable }

// Restrict rewrites a node's plan so that running pods can go on, and returns the refused changes.
// An error means that the plan must not be applied.
func (h Held) Restrict(want *plan.Plan, instance string, revoked []string) (refused []error, err error) {
	holds := want.Holds()
	for _, r := range rules {
		why := r.check(holds, h.Settings)
		if why == nil {
			continue
		}
		if err := want.Hold(r.setting, h.Settings[r.setting]); err != nil {
			return nil, errors.Join(why, err)
		}
		refused, holds = append(refused, why), want.Holds()
	}
	return refused, h.keepTokens(want, tokensOf(holds), instance, revoked)
}

// Refused returns the changes from the newest publication's plan to the next one's that a running
// cluster cannot take. Neither plan has the nodes' user-data, so the record only excuses a change:
// a return to what the cluster runs.
func (h Held) Refused(newest, next *plan.Plan) (refused []error) {
	was, now := newest.Holds(), next.Holds()
	for _, rule := range rules {
		isRecorded := len(h.Settings[rule.setting]) > 0
		why := rule.check(now, was)
		if why != nil && (!isRecorded || rule.check(now, h.Settings) != nil) {
			refused = append(refused, why)
		}
	}
	return refused
}

// For returns h without the servers that have ended. If the operator has deleted the Record, to
// override the rules, it has no settings either.
func (h Held) For(r Record) Held {
	live := r.APIServers()
	h.Servers = maps.Clone(h.Servers)
	maps.DeleteFunc(h.Servers, func(instance string, _ Tokens) bool {
		_, lives := live[instance]
		return !lives
	})

	if r.Networks == nil {
		h.Settings = nil
	}
	return h
}

// With returns h after a master has become healthy with a plan.
func (h Held) With(instance string, runs *plan.Plan, revoked []string) Held {
	holds, settings := runs.Holds(), map[plan.Setting][]string{}
	maps.Copy(settings, h.Settings)
	for _, r := range rules {
		if isKnown(holds[r.setting]) {
			settings[r.setting] = holds[r.setting]
		}
	}
	h.Settings = settings

	own := tokensOf(holds)
	if isKnown(own.Issuers) && !own.equal(h.Servers[instance]) {
		servers := map[string]Tokens{}
		maps.Copy(servers, h.Servers)
		servers[instance] = own
		h.Servers, h.Ever = servers, own.plus(h.Ever, nil)
	}
	h.Ever = Tokens{Issuers: without(h.Ever.Issuers, revoked), Audiences: without(h.Ever.Audiences, revoked)}
	return h
}

// Equal reports whether both records say the same.
func (h Held) Equal(other Held) bool {
	return maps.EqualFunc(h.Settings, other.Settings, slices.Equal) &&
		maps.EqualFunc(h.Servers, other.Servers, Tokens.equal) && h.Ever.equal(other.Ever)
}

// ReadHeld returns the record, or an empty one if none exists.
func ReadHeld(ctx context.Context, records store.Records) (Held, error) {
	data, _, err := records.Get(ctx, storekey.Held)
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return Held{}, err
	}
	return parseHeld(data)
}

func parseHeld(data []byte) (h Held, err error) {
	if len(bytes.TrimSpace(data)) == 0 {
		return h, nil
	}
	if err := json.Unmarshal(data, &h); err != nil {
		return Held{}, fmt.Errorf("%s is %w: %w", storekey.Held, ErrDamaged, err)
	}
	return h, nil
}

// ChangeHeld updates the record by compare-and-swap. It replaces a damaged one.
func ChangeHeld(ctx context.Context, records store.Records, edit func(Held) Held) error {
	return store.Change(ctx, records, storekey.Held, func(data []byte) ([]byte, error) {
		was, damaged := parseHeld(data)
		now := edit(was)
		if damaged == nil && now.Equal(was) {
			return nil, nil
		}

		data, err := json.MarshalIndent(now, "", "  ")
		return append(data, '\n'), err
	})
}
