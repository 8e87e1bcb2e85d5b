package versions

import (
	"fmt"
	"slices"

	"rekindle/agent/plan"
)

// Tokens are the service account tokens that an API server accepts. It signs with the first issuer,
// and its tokens name all of its audiences.
//
// A pod's token lives for a year (ExpirationExtensionSeconds in Kubernetes' pkg/serviceaccount), and
// a client may ask for a longer one. So these rules have no time limit:
//
//  1. A server goes on accepting what it has accepted, and a new server accepts what any has, until
//     the operator revokes it.
//  2. A server begins to sign with an issuer once all servers have been healthy with it, itself too.
//     So no token comes from a trial that may be taken back.
//
// Audiences need no rule 2: a token is accepted if one of its audiences is.
type Tokens struct {
	Issuers   []string `json:"issuers,omitempty"`
	Audiences []string `json:"audiences,omitempty"`
}

func tokensOf(holds map[plan.Setting][]string) Tokens {
	return Tokens{Issuers: holds[plan.Issuers], Audiences: holds[plan.Audiences]}
}

func (t Tokens) equal(other Tokens) bool {
	return slices.Equal(t.Issuers, other.Issuers) && slices.Equal(t.Audiences, other.Audiences)
}

// signer returns the issuer of new tokens, or "".
func (t Tokens) signer() string {
	if len(t.Issuers) == 0 {
		return ""
	}
	return t.Issuers[0]
}

// plus returns t, followed by what other has and is not revoked.
func (t Tokens) plus(other Tokens, revoked []string) Tokens {
	join := func(first, more []string) []string {
		more = slices.Sorted(slices.Values(without(more, revoked)))
		return distinct(slices.Concat(first, more))
	}
	return Tokens{Issuers: join(t.Issuers, other.Issuers), Audiences: join(t.Audiences, other.Audiences)}
}

func without(names, unwanted []string) []string {
	isUnwanted := func(name string) bool { return slices.Contains(unwanted, name) }
	return slices.DeleteFunc(slices.Clone(names), isUnwanted)
}

// tokensFor returns what an API server has to accept, and to sign with, if its plan wants these.
func (h Held) tokensFor(wanted Tokens, instance string, revoked []string) Tokens {
	had, isListed := h.Servers[instance]
	if !isListed {
		had = h.Ever
	}

	kept := had
	for _, other := range h.Servers { // this server may have been away for a while
		kept = kept.plus(Tokens{Issuers: other.Issuers[:min(1, len(other.Issuers))]}, nil)
	}
	all := wanted.plus(kept, revoked)

	former := had.signer()
	mustWait := former != "" && !slices.Contains(revoked, former) && !h.allAccept(wanted.signer())
	if mustWait {
		all.Issuers = distinct(append([]string{former}, all.Issuers...))
	}
	return all
}

func (h Held) allAccept(issuer string) bool {
	for _, t := range h.Servers {
		if !slices.Contains(t.Issuers, issuer) {
			return false
		}
	}
	return slices.Contains(h.Ever.Issuers, issuer)
}

// keepTokens rewrites the API server's flags by the rules of Tokens.
func (h Held) keepTokens(want *plan.Plan, wanted Tokens, instance string, revoked []string) error {
	if len(wanted.Issuers) == 0 || len(h.Ever.Issuers) == 0 {
		return nil
	}

	all := h.tokensFor(wanted, instance, revoked)
	all.Issuers = without(all.Issuers, []string{plan.Unreadable})
	if err := want.Hold(plan.Issuers, all.Issuers); err != nil {
		return err
	}
	if all.signer() != wanted.signer() {
		want.Warnings = append(want.Warnings, fmt.Sprintf("new tokens still name the issuer %s, until "+
			"all masters accept %s: follow it with `rekindle rollout status`", all.signer(), wanted.signer()))
	}

	audiences := want.Holds()[plan.Audiences] // without the flag they have followed the issuers
	if len(without(all.Audiences, audiences)) == 0 {
		return nil
	}
	return want.Hold(plan.Audiences, distinct(slices.Concat(all.Audiences, audiences)))
}

// RefusedTokens is Refused for the issuers and audiences. It returns nothing if all API servers are
// known to follow the rules of Tokens. h must be the result of For(r).
func (h Held) RefusedTokens(r Record, newest, next *plan.Plan, revoked []string) []error {
	if len(h.Ever.Issuers) > 0 && len(h.Servers) == len(r.APIServers()) {
		return nil
	}
	return tokensOf(newest.Holds()).checkStep(tokensOf(next.Holds()), revoked)
}

// checkStep returns errors unless servers that take their flags as written can go from t to next,
// one at a time, and accept each other's tokens.
func (t Tokens) checkStep(next Tokens, revoked []string) (refused []error) {
	if !isKnown(t.Issuers) || !isKnown(next.Issuers) {
		return nil
	}

	const why = "not all masters are known to keep old tokens valid, in discovery/held.json"
	acceptEachOther := slices.Contains(next.Issuers, t.signer()) && slices.Contains(t.Issuers, next.signer())
	if !acceptEachOther && !slices.Contains(revoked, t.signer()) {
		refused = append(refused, fmt.Errorf("the issuer %s: running pods have tokens of %s, and %s: "+
			"publish both issuers in that order first, or upgrade the masters' agents; see docs/guides/issuer.md",
			next.signer(), t.signer(), why))
	}

	old := without(t.Audiences, revoked)
	sharesNone := len(old) > 0 && len(without(old, next.Audiences)) == len(old)
	if sharesNone && len(refused) == 0 {
		refused = append(refused, fmt.Errorf("kube-apiserver --api-audiences: running pods have tokens "+
			"for %s, and %s: list that audience too", old[0], why))
	}
	return refused
}
