package discovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"rekindle/agent/store/storekey"
)

const (
	// maxSeeds limits the record. A cluster has three or five masters; the rest is room for replaced ones.
	maxSeeds = 32
	// maxAge is how long a seed stays without being renewed. A longer time keeps masters that are stopped for longer, but booting nodes
	// also try more addresses that are gone.
	maxAge = 30 * 24 * time.Hour
	// renewAge is how old a master's own seed may be before it is written again. A shorter time costs more writes, and a longer one makes
	// it harder to tell live masters from replaced ones by their order.
	renewAge = time.Hour
)

// Seed is a master that was alive when it announced itself.
type Seed struct {
	Instance  string       `json:"instance"`
	Addresses []netip.Addr `json:"addresses"` // best first; at least one
	// JoinPort is the port of its join server (package join), or 0 if it has none.
	JoinPort  int       `json:"joinPort,omitempty"`
	Announced time.Time `json:"announced"`
	// Signs says that the master issues grants (package grant). Only agents of 0.2.0 read it: without it, they believe
	// claims to pod networks that have no grant.
	Signs bool `json:"signs,omitempty"`
}

// check validates a seed.
func (s Seed) check() error {
	switch {
	case s.Instance == "":
		return errors.New("instance is empty")
	case len(s.Addresses) == 0:
		return fmt.Errorf("%s: no address", s.Instance)
	case s.JoinPort < 0 || s.JoinPort > 65535:
		return fmt.Errorf("%s: joinPort %d: must be 0 to 65535", s.Instance, s.JoinPort)
	}
	for _, address := range s.Addresses {
		if !address.IsValid() || address.IsUnspecified() || address.IsMulticast() || address.IsLinkLocalUnicast() {
			return fmt.Errorf("%s: address %q: not reachable from other nodes", s.Instance, address)
		}
	}
	return nil
}

// JoinAddresses returns "host:port" for each address of the seeds that serve joins, in order.
func JoinAddresses(seeds []Seed) []string {
	var all []string
	for _, s := range seeds {
		if s.JoinPort == 0 {
			continue
		}
		for _, address := range s.Addresses {
			all = append(all, net.JoinHostPort(address.String(), strconv.Itoa(s.JoinPort)))
		}
	}
	return all
}

// record is the content of storekey.Seeds. Fields are only ever added: masters of two versions write it during an upgrade.
type record struct {
	Seeds []Seed `json:"seeds"`
}

// parse reads a record, newest seed first, one per instance.
func parse(data []byte) ([]Seed, error) {
	var r record
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, fmt.Errorf("%s: %w", storekey.Seeds, err)
	}
	for _, s := range r.Seeds {
		if err := s.check(); err != nil {
			return nil, fmt.Errorf("%s: %w", storekey.Seeds, err)
		}
	}
	return normalize(r.Seeds), nil
}

// normalize sorts seeds newest first, and keeps one per instance and at most maxSeeds in total.
func normalize(seeds []Seed) []Seed {
	seeds = slices.Clone(seeds)
	slices.SortStableFunc(seeds, func(a, b Seed) int { return b.Announced.Compare(a.Announced) })
	seen := map[string]bool{}
	seeds = slices.DeleteFunc(seeds, func(s Seed) bool {
		again := seen[s.Instance]
		seen[s.Instance] = true
		return again
	})
	return seeds[:min(len(seeds), maxSeeds)]
}

func encode(seeds []Seed) ([]byte, error) {
	data, err := json.MarshalIndent(record{Seeds: seeds}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", storekey.Seeds, err)
	}
	return append(data, '\n'), nil
}
