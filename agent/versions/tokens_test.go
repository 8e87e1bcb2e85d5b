package versions

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"rekindle/agent/plan"
)

// serverWith returns a plan that has only an API server with these flags.
func serverWith(t Tokens) *plan.Plan {
	text := "spec:\n  containers:\n  - command:\n    - kube-apiserver\n"
	for _, issuer := range t.Issuers {
		text += "    - --service-account-issuer=" + issuer + "\n"
	}
	for _, audience := range t.Audiences {
		text += "    - --api-audiences=" + audience + "\n"
	}
	return &plan.Plan{Files: []plan.File{{Path: plan.APIServerManifest, Content: text}}}
}

// masters are API servers that share a record.
type masters struct {
	t       *testing.T
	held    Held
	runs    map[string]Tokens
	revoked []string
}

// apply starts a server with a configuration. A healthy one then writes the record.
func (m *masters) apply(instance string, wanted Tokens, healthy bool) {
	m.t.Helper()
	want := serverWith(wanted)
	if _, err := m.held.Restrict(want, instance, m.revoked); err != nil {
		m.t.Fatal(err)
	}

	m.runs[instance] = tokensOf(want.Holds())
	if healthy {
		m.held = m.held.With(instance, want, m.revoked)
	}
}

// accepts is the API server's check of a token that another one has made.
func (t Tokens) accepts(made Tokens) bool {
	sharesAudience := len(without(made.Audiences, t.Audiences)) < len(made.Audiences)
	return slices.Contains(t.Issuers, made.signer()) && sharesAudience
}

// Masters take publications and undos in any order, fail their trials, and are replaced.
func TestEveryMasterAcceptsEveryToken(t *testing.T) {
	publications := []Tokens{
		{Issuers: []string{"a"}},
		{Issuers: []string{"b"}},
		{Issuers: []string{"c", "a"}, Audiences: []string{"x"}},
		{Issuers: []string{"d"}, Audiences: []string{"y", "z"}},
	}
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		m := &masters{t: t, runs: map[string]Tokens{}}
		instances := []string{"i-a", "i-b", "i-c"}[:1+2*(seed%2)]
		for _, instance := range instances {
			m.apply(instance, publications[0], true)
		}

		var made []Tokens
		for step := range 20 {
			at, healthy := r.IntN(len(instances)), r.IntN(4) > 0
			if r.IntN(5) == 0 {
				delete(m.runs, instances[at])
				delete(m.held.Servers, instances[at])
				instances[at], healthy = fmt.Sprint("i-", step), true
			}
			m.apply(instances[at], publications[r.IntN(len(publications))], healthy)
			made = append(made, m.runs[instances[at]])

			for instance, server := range m.runs {
				if i := slices.IndexFunc(made, func(t Tokens) bool { return !server.accepts(t) }); i >= 0 {
					t.Fatalf("seed %d, step %d: %s with %v refuses a token of %v", seed, step, instance, server, made[i])
				}
			}
		}

		for _, instance := range slices.Concat(instances, instances) {
			m.apply(instance, publications[1], true)
		}
		for instance, server := range m.runs {
			m.apply(instance, publications[1], true)
			if got := m.runs[instance]; got.signer() != "b" || !got.equal(server) {
				t.Errorf("seed %d: %s: got %v and then %v, want b to sign, and no more restart", seed, instance, server, got)
			}
		}
	}
}

func TestARevokedIssuerIsGoneForGood(t *testing.T) {
	leaked, next := Tokens{Issuers: []string{"leaked"}}, Tokens{Issuers: []string{"next"}}
	m := &masters{t: t, runs: map[string]Tokens{}}
	m.apply("i-a", leaked, true)
	m.apply("i-b", leaked, true)

	m.revoked = leaked.Issuers
	m.apply("i-a", next, true)
	m.apply("i-b", next, true)
	m.revoked = nil
	m.apply("i-a", next, true)
	m.apply("i-c", next, true)

	for instance, got := range m.runs {
		if want := (Tokens{Issuers: next.Issuers, Audiences: next.Issuers}); !got.equal(want) {
			t.Errorf("%s: got %v, want %v", instance, got, want)
		}
	}
}

func TestBesideOlderMastersAnIssuerChangesInSteps(t *testing.T) {
	server := Server{Kubernetes: "1.37.2", Seen: time.Now()}
	running := Record{Servers: map[string]Server{"i-ours": server, "i-older": server}}
	of := func(issuers ...string) *plan.Plan { return serverWith(Tokens{Issuers: issuers}) }
	mixed := Held{}.With("i-ours", of("a"), nil)

	for name, c := range map[string]struct {
		held         Held
		newest, next *plan.Plan
		want         int
	}{
		"at once":            {held: mixed, newest: of("a"), next: of("b"), want: 1},
		"without any record": {newest: of("a"), next: of("b"), want: 1},
		"new one first":      {held: mixed, newest: of("a"), next: of("b", "a"), want: 1},
		"another audience": {held: mixed, newest: of("a"), want: 1,
			next: serverWith(Tokens{Issuers: []string{"a"}, Audiences: []string{"x"}})},
		"step 1":       {held: mixed, newest: of("a"), next: of("a", "b")},
		"step 2":       {held: mixed, newest: of("a", "b"), next: of("b", "a")},
		"step 3":       {held: mixed, newest: of("b", "a"), next: of("b")},
		"all upgraded": {held: mixed.With("i-older", of("a"), nil), newest: of("a"), next: of("b")},
	} {
		if got := c.held.RefusedTokens(running, c.newest, c.next, nil); len(got) != c.want {
			t.Errorf("%s: got %v, want %d refusals", name, got, c.want)
		}
	}
}
