package storm

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// trait is one way in which the worlds of storms differ.
type trait struct {
	name   string
	values []string // the first is the plain world's; a value that is listed twice is drawn twice as often
	real   bool     // simulated nodes cannot have its other values
}

var traits = []trait{
	{name: "masters", values: []string{"3", "3", "1", "1", "5"}},
	{name: "backups", values: []string{"hurried", "default"}},
	{name: "drills", values: []string{"hurried", "default"}},
	{name: "certificates", values: []string{"hurried", "default"}},
	{name: "resync", values: []string{"hurried", "hurried", "default"}},
	{name: "hooks", values: []string{"module", "module", "module", "none"}},
	{name: "soak", values: []string{"default", "default", "long"}},
	{name: "health", values: []string{"repair", "replace"}},
	{name: "proxy", values: []string{"off", "off", "on"}, real: true},
	{name: "fips", values: []string{"off", "off", "on"}},
	{name: "volume", values: []string{"off", "on"}, real: true},
	{name: "events", values: []string{"off", "off", "on"}},
	{name: "history", values: []string{"default", "default", "short"}},
	{name: "objects", values: []string{"small", "small", "large"}},
	{name: "ec2", values: []string{"instant", "slow"}},
}

// Traits describe a world. A trait that is absent has the plain world's value.
type Traits map[string]string

// DrawTraits returns a seed's world.
func DrawTraits(seed uint64) Traits {
	random, drawn := rand.New(rand.NewPCG(seed, 84)), Traits{}
	for _, t := range traits {
		drawn[t.name] = t.values[random.IntN(len(t.values))]
	}
	return drawn
}

// ParseTraits reads words such as `masters=1`. The word `plain` sets all traits.
func ParseTraits(words []string) (Traits, error) {
	parsed := Traits{}
	for _, word := range words {
		if word == "plain" {
			maps.Copy(parsed, Traits{}.complete())
			continue
		}

		name, value, _ := strings.Cut(word, "=")
		at := slices.IndexFunc(traits, func(t trait) bool { return t.name == name })
		if at < 0 {
			return nil, fmt.Errorf("there is no trait %q: the plain world is `%s`", name, Traits{})
		}
		if values := traits[at].values; !slices.Contains(values, value) {
			return nil, fmt.Errorf("%s: write one of %s", word, strings.Join(slices.Compact(slices.Clone(values)), ", "))
		}
		parsed[name] = value
	}
	return parsed, nil
}

func (t Traits) complete() Traits {
	all := Traits{}
	for _, one := range traits {
		all[one.name] = cmp.Or(t[one.name], one.values[0])
	}
	return all
}

// String returns all traits, as ParseTraits reads them.
func (t Traits) String() string {
	all, words := t.complete(), make([]string, 0, len(traits))
	for _, one := range traits {
		words = append(words, one.name+"="+all[one.name])
	}
	return strings.Join(words, " ")
}

// Has reports whether a trait has a value.
func (t Traits) Has(name, value string) bool { return t.complete()[name] == value }

// possible returns the nearest world that a host can have. room is how many machines it can carry; 0 means any number.
func (t Traits) possible(isReal bool, room int) Traits {
	all := t.complete()
	for _, one := range traits {
		if one.real && !isReal {
			all[one.name] = one.values[0]
		}
	}

	if room > 0 && all.masters()+minionCount >= room { // a successor needs room too
		all["masters"] = "3"
	}
	if all.masters() > 1 { // the module offers the volume for one master
		all["volume"] = "off"
	}
	if all.Has("resync", "default") { // a certificate has to outlast six resyncs
		all["certificates"] = "default"
	}
	return all
}

func (t Traits) masters() int {
	count, _ := strconv.Atoi(t.complete()["masters"]) // traits has only numbers
	return count
}

const minionCount = 2

// size returns a group's size between fronts.
func (t Traits) size(group string) int {
	return map[string]int{masters: t.masters(), minions: minionCount}[group]
}

const (
	keepAll     = 10 * time.Minute
	resync      = 15 * time.Second
	longSoak    = time.Minute
	largeObject = 64 << 10
)

// settings returns the world's cluster.yaml.
func (t Traits) settings() settings {
	all := settings{"lifecycle.drain": "2m", "pools.spare.node.labels": map[string]string{"example.com/pool": "spare"}}
	for condition, more := range map[[2]string]settings{
		{"backups", "hurried"}:      {"etcd.backup.interval": "1m", "etcd.backup.keep.all": keepAll.String(), "etcd.backup.keep.hourly": "1h"},
		{"drills", "hurried"}:       {"etcd.backup.drill": "1h"},
		{"certificates", "hurried"}: {"pki.life": "1h"},
		{"resync", "hurried"}:       {"timeouts.resync": resync.String()},
		{"soak", "long"}:            {"rollout.soak": longSoak.String()},
		{"health", "replace"}:       {"health.mode": "replace"},
		{"proxy", "on"}:             {"discovery.mode": "gossip"}, // Route 53 has no name behind the proxy
		{"fips", "on"}:              {"fips": true},
		{"volume", "on"}:            {"volumes.ebs": []map[string]string{{"tag": "rekindle:volume=etcd-main", "path": "/var/lib/etcd/main"}}},
		{"events", "on"}:            {"etcd.clusters": []string{"main", "events"}},
		{"history", "short"}:        {"etcd.backup.keep.history": "1h"},
	} {
		if t.Has(condition[0], condition[1]) {
			maps.Copy(all, more)
		}
	}
	return all
}

// hurriedFurther returns user-data with a group's shortest intervals. Minions renew their certificates every five minutes.
// Masters take a turn for that, so they do it every 15 minutes: with less, the cluster would hardly ever be at rest.
func (t Traits) hurriedFurther(group string) (userData string) {
	if t.Has("certificates", "hurried") {
		life := map[bool]string{false: "15m", true: "30m"}[group == masters]
		userData = fmt.Sprintf("pki: {life: %s}\ntimeouts: {resync: %s}\n", life, resync)
	}
	if t.Has("drills", "hurried") {
		userData += "etcd: {backup: {drill: 2m}}\n"
	}
	return userData
}
