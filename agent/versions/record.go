package versions

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/config"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// A server renews its entry every renewAge, even if nothing changed. Entries older than maxAge are ignored, because without access to
// EC2 there is no other way to know that a server is gone.
const (
	renewAge = 30 * time.Minute
	maxAge   = 2 * time.Hour
)

// Record is what the cluster runs. Fields are only ever added: masters of two versions write it during an upgrade.
type Record struct {
	// Servers are the nodes that have an API server or a member of etcd, by instance.
	Servers map[string]Server `json:"servers,omitempty"`
	// Networks are the cluster's networks, first recorded when the first master booted.
	Networks *Networks `json:"networks,omitempty"`
	// EncryptionKeys are the KMS keys that Secrets in etcd may be encrypted with.
	EncryptionKeys []string `json:"encryptionKeys,omitempty"`
	// EncryptionConfig is the last kubernetes.encryptionConfig that a master ran. UnusedEncryptionConfig equals it once nothing needs it.
	EncryptionConfig       config.Ref `json:"encryptionConfig,omitempty"`
	UnusedEncryptionConfig config.Ref `json:"unusedEncryptionConfig,omitempty"`
	// MovedIn is set if another tool has made the cluster.
	MovedIn bool `json:"movedIn,omitempty"`
	// Refused says why a node went back from the newest publication, by its short ID. It counts if the roll-out record is lost or damaged.
	Refused map[string]string `json:"refused,omitempty"`
	// Healthy lists the IDs of the publications that servers were healthy with, oldest first.
	Healthy []string `json:"editions,omitempty"`
	// ReadableFrom is the oldest minor version of Kubernetes that can read the cluster's data, or 0 if that is unknown.
	ReadableFrom int `json:"readableFrom,omitempty"`
	// WayBack is set by a rollback to the data of the previous minor version.
	WayBack *WayBack `json:"wayBack,omitempty"`

	storeDown bool // the store did not answer
}

// Fallback returns the record to use during a store outage, which has only the node's own last versions and encryption keys.
func Fallback(instance string, ran Server, keys []string) Record {
	ran.Seen = time.Now()
	keys = slices.DeleteFunc(keys, func(key string) bool { return key == config.Unencrypted })
	return Record{Servers: map[string]Server{instance: ran}, EncryptionKeys: keys, storeDown: true}
}

// Server holds the versions that a node runs. A version is "" if the node lacks that component.
type Server struct {
	Kubernetes string `json:"kubernetes,omitempty"` // of its API server
	Etcd       string `json:"etcd,omitempty"`
	// NodeVersion is the kubernetes.nodeVersion of a master that runs its publication's kubernetes.version.
	NodeVersion string `json:"nodeVersion,omitempty"`
	// RestoresEtcd is the newest minor version of etcd 3 whose data its agent reads. `publish` refuses an upgrade beyond it, also in 0.2.0.
	RestoresEtcd uint `json:"restoresEtcd,omitempty"`
	// Encryption is the KMS key that its API server encrypts Secrets with, or config.Unencrypted. With "" it cannot read encrypted ones.
	Encryption       string     `json:"encryption,omitempty"`
	EncryptionConfig config.Ref `json:"encryptionConfig,omitempty"`
	Seen             time.Time  `json:"seen"`
	// Restarting lists what the node is restarting, until it is healthy again.
	Restarting string `json:"restarting,omitempty"`
}

// ErrDamaged means that a record exists and cannot be used.
var ErrDamaged = errors.New("damaged")

// Read returns the record, or an empty one if none exists.
func Read(ctx context.Context, records store.Records) (r Record, err error) {
	data, _, err := records.Get(ctx, storekey.Running)
	if errors.Is(err, store.ErrAbsent) {
		return r, nil
	}
	if err != nil {
		return r, err
	}
	return parse(data)
}

func parse(data []byte) (r Record, err error) {
	if len(data) == 0 {
		return r, nil
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return Record{}, fmt.Errorf("%s is %w: %w", storekey.Running, ErrDamaged, err)
	}
	for id, s := range r.Servers {
		for _, text := range []string{s.Kubernetes, s.Etcd} {
			if _, err := version.ParseSemantic(text); text != "" && err != nil {
				return Record{}, fmt.Errorf("%s is %w: %s: %w", storekey.Running, ErrDamaged, id, err)
			}
		}
	}
	return r, nil
}

// change updates the record. edit receives non-nil maps and reports whether there is anything to write.
func change(ctx context.Context, records store.Records, edit func(r *Record) bool) error {
	return store.Change(ctx, records, storekey.Running, func(data []byte) ([]byte, error) {
		r, err := parse(data)
		if r.Servers == nil {
			r.Servers = map[string]Server{}
		}
		if err != nil || !edit(&r) {
			return nil, err
		}
		data, err = json.MarshalIndent(r, "", "  ")
		return append(data, '\n'), err
	})
}

// Mark records what a node is about to restart. "" marks it healthy.
func Mark(ctx context.Context, records store.Records, instance, restarting string) error {
	return change(ctx, records, func(r *Record) bool {
		s := r.Servers[instance]
		if s.Restarting == restarting {
			return false
		}
		s.Restarting, s.Seen = restarting, time.Now().UTC().Truncate(time.Second)
		r.Servers[instance] = s
		return true
	})
}

// maxHealthy limits Healthy. It has several, because nodes of other roles may refuse some.
const maxHealthy = 5

// RecordRollout adds a stable publication's ID, and the newest publication's refusal if why is not "". It drops all other refusals.
func RecordRollout(ctx context.Context, records store.Records, stable, newest, why string) error {
	return change(ctx, records, func(r *Record) bool { return r.SetRollout(stable, newest, why) })
}

// SetRollout is RecordRollout for a record in memory. It reports whether the record has changed.
func (r *Record) SetRollout(stable, newest, why string) (changed bool) {
	if stable != "" && !slices.Contains(r.Healthy, stable) {
		r.Healthy, changed = append(slices.Clip(r.Healthy[max(0, len(r.Healthy)+1-maxHealthy):]), stable), true
	}

	refused := map[string]string{}
	if why = cmp.Or(r.Refused[newest], why); why != "" {
		refused[newest] = why
	}
	changed = changed || !maps.Equal(refused, r.Refused)
	r.Refused = refused
	return changed
}

// RecordRunning records a node's versions and networks, and keeps its restart mark. networks is nil without an API server.
func RecordRunning(ctx context.Context, records store.Records, instance string, runs Server, networks *Networks) error {
	return change(ctx, records, func(r *Record) bool {
		now := time.Now().UTC().Truncate(time.Second)
		was := r.Servers[instance]
		runs.Seen, runs.Restarting = was.Seen, was.Restarting
		runs.RestoresEtcd = config.NewestEtcdMinor
		same := was == runs && now.Sub(was.Seen).Abs() < renewAge
		if added := r.reserve(runs.Encryption); !added && same && (networks == nil || reflect.DeepEqual(networks, r.Networks)) {
			return false
		}
		if networks != nil {
			r.Networks = networks
		}
		runs.Seen, r.EncryptionConfig = now, cmp.Or(runs.EncryptionConfig, r.EncryptionConfig)
		if runs.EncryptionConfig != "" && (runs.Encryption == "" || runs.Encryption == config.Unencrypted) {
			r.UnusedEncryptionConfig = "" // this server encrypts with it
		}
		r.Servers[instance] = runs
		r.closeUsedWayBack()
		return true
	})
}

// NeedsRenewal reports whether a server's entry is due for Renew. One with a restart mark is not, because the mark expires with it.
func (r Record) NeedsRenewal(instance string) bool {
	s, listed := r.Servers[instance]
	return listed && s.Restarting == "" && time.Since(s.Seen) >= renewAge
}

// Renew records that a listed server still lives.
func Renew(ctx context.Context, records store.Records, instance string) error {
	return change(ctx, records, func(r *Record) bool {
		if !r.NeedsRenewal(instance) {
			return false
		}
		s := r.Servers[instance]
		s.Seen = time.Now().UTC().Truncate(time.Second)
		r.Servers[instance] = s
		return true
	})
}

// Forget removes the servers that are gone.
func Forget(ctx context.Context, records store.Records, gone func(instance string, s Server) bool) error {
	return change(ctx, records, func(r *Record) bool {
		known := len(r.Servers)
		maps.DeleteFunc(r.Servers, gone)
		return len(r.Servers) != known && len(r.Servers) > 0 // never remove all: they show the version of the cluster's data
	})
}

// versions returns the versions of recently seen servers. If all masters are gone it uses the one seen last, because the cluster's data
// has that version.
func (r Record) versions(of func(Server) string) (all []string) {
	var last Server
	for _, s := range r.Servers {
		if of(s) == "" {
			continue
		}
		if time.Since(s.Seen) < maxAge {
			all = append(all, of(s))
		}
		if s.Seen.After(last.Seen) {
			last = s
		}
	}
	if len(all) == 0 && of(last) != "" {
		all = []string{of(last)}
	}
	return all
}

func ofKubernetes(s Server) string { return s.Kubernetes }
func ofEtcd(s Server) string       { return s.Etcd }

// Node describes the node that Restrict decides for.
type Node struct {
	Instance  string
	API, Etcd bool   // whether it runs an API server and etcd
	Ran       Server // the versions that it ran last, even if it is not a server; "" if it has never run
	KeyError  error  // why the key that NewKey returns cannot be used
	Moving    bool   // API servers of another tool may run, which cannot use the agent's KMS provider
	InTurn    bool   // the change gets a trial, so it may be a downgrade
}

// Restrict limits c to what the cluster can accept and returns the refused changes. An error means that there is no version to fall
// back to.
func (r Record) Restrict(c *config.Config, n Node) (refused []error, err error) {
	check := Kubernetes.CheckKubelet
	if n.API {
		check = func(wanted string, running []string) error { return r.checkAPIServer(wanted, running, n.InTurn) }
	}
	restrict := func(s Software, wanted *string, ran string, running []string, check func(string, []string) error) error {
		if *wanted == "" { // another layer may set it
			return nil
		}
		why := check(*wanted, running)
		if why == nil {
			return nil
		}
		refused = append(refused, why)
		*wanted, err = s.fallback(ran, running, check)
		return err
	}
	if err := restrict(Kubernetes, &c.Kubernetes.Version, n.Ran.Kubernetes, r.versions(ofKubernetes), check); err != nil {
		return refused, err
	}
	if n.Etcd {
		if err := restrict(Etcd, &c.Etcd.Version, n.Ran.Etcd, r.versions(ofEtcd), Etcd.CheckServer); err != nil {
			return refused, err
		}
	}
	if r.Networks != nil {
		refused = append(refused, r.Networks.restrict(&c.Kubernetes)...)
	}
	knowsPrefix := n.Instance != "" || c.Kubernetes.APIServer.ExtraArgs[prefixFlag] != nil // a publisher does not see the other layers
	if r.Networks != nil && n.API && knowsPrefix {
		refused = append(refused, r.Networks.restrictPrefix(&c.Kubernetes)...)
	}
	if n.API {
		refused = slices.Concat(refused, r.restrictKeys(&c.Kubernetes, n), r.restrictEncryptionConfig(&c.Kubernetes))
	}
	return refused, nil
}

// Refused returns the changes in a new cluster.yaml that the nodes of a running cluster would refuse.
func Refused(ctx context.Context, records store.Records, wanted *config.Config) ([]error, error) {
	record, err := Read(ctx, records)
	if err != nil || len(record.Servers) == 0 {
		return nil, err
	}
	refused, err := record.Restrict(wanted, Node{API: true, Etcd: true, InTurn: true})
	return append(refused, record.unreadableEtcd(wanted.Etcd.Version)...), err
}

// Copy gives a clone's store the versions, networks and keys that its data needs. Nothing of the original's roll-outs is kept.
func Copy(ctx context.Context, from, to store.Records) error {
	original, err := Read(ctx, from)
	if err != nil {
		return err
	}
	held, err := ReadHeld(ctx, from)
	if err == nil {
		err = ChangeHeld(ctx, to, func(Held) Held { return Held{Settings: held.Settings, Ever: held.Ever} })
	}
	if err != nil {
		return err
	}

	return change(ctx, to, func(r *Record) bool {
		r.Networks, r.EncryptionKeys = original.Networks, original.EncryptionKeys
		r.EncryptionConfig, r.MovedIn, r.ReadableFrom = original.EncryptionConfig, original.MovedIn, original.ReadableFrom
		for instance, s := range original.Servers {
			s.Restarting = ""
			r.Servers[instance] = s
		}
		return true
	})
}
