package pki

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/status/reasons"
)

// The states of a rotation. All nodes trust both generations throughout, so no connection is refused.
const (
	Begun    = "begun"    // there is a new generation: it is trusted, and the old one signs
	Promoted = "promoted" // the new one signs, and the old one is still trusted
)

// Rotation describes a rotation in progress.
type Rotation struct {
	Step  string    `json:"step"`
	Since time.Time `json:"since"`
	// Other is the fingerprint of the non-signing generation: the new one when Begun, the old one when Promoted.
	Other string `json:"other"`
}

// Guard sets the minimum time between rotation steps.
type Guard struct {
	// Settle is how long all nodes need to trust a new generation: at least two resyncs.
	Settle time.Duration
	// Life is the longest lifetime of any certificate or token that the old generation signed.
	Life time.Duration
	// Force skips the wait.
	Force bool
	// DropImported makes finish keep only the signer. Otherwise the further generations of an
	// imported bundle stay trusted.
	DropImported bool
}

func (o *Rotation) validate(r *Record) error {
	if o == nil {
		return nil
	}
	if o.Step != Begun && o.Step != Promoted {
		return fmt.Errorf("rotation: step %q", o.Step)
	}
	if at, err := r.find(o.Other); err != nil {
		return err
	} else if at == 0 {
		return errors.New("rotation: the other generation is the one that signs")
	}
	return nil
}

// find returns the index of the generation with the given fingerprint.
func (r *Record) find(fingerprint string) (int, error) {
	for i := range r.Generations {
		one, err := r.generation(i)
		if err != nil {
			return 0, err
		}
		if one.Fingerprint() == fingerprint {
			return i, nil
		}
	}
	return 0, fmt.Errorf("rotation: no generation has the fingerprint %.16s", fingerprint)
}

// begin adds a generation that is trusted but does not sign yet. Like promote, it requires an unsealed record.
func (r *Record) begin(fresh *Authority, now time.Time) (*Record, error) {
	if r.Rotation != nil {
		return nil, r.wrongStep("begin")
	}
	if len(r.Generations) == MaxGenerations {
		return nil, errors.New("begin: too many generations")
	}
	added, err := newRecord(r.Cluster, r.Writer.Instance, fresh, now)
	if err != nil {
		return nil, fmt.Errorf("begin: %w", err)
	}
	out := r.clone()
	out.Generations = append(out.Generations, added.Generations[0])
	out.Rotation = &Rotation{Step: Begun, Since: added.Created, Other: fresh.Fingerprint()}
	return out, nil
}

// promote makes the new generation sign.
func (r *Record) promote(guard Guard, now time.Time) (*Record, error) {
	if r.Rotation == nil || r.Rotation.Step != Begun {
		return nil, r.wrongStep("promote")
	}
	if left := guard.Settle - now.Sub(r.Rotation.Since); left > 0 && !guard.Force {
		return nil, tooEarly("promote", left, "nodes that do not trust the new generation yet would refuse what it signs",
			fmt.Sprintf("wait until every node has resynced, at %s", now.Add(left).UTC().Format(time.RFC3339)))
	}
	at, err := r.find(r.Rotation.Other)
	if err != nil {
		return nil, fmt.Errorf("promote: %w", err)
	}
	old, err := r.generation(0)
	if err != nil {
		return nil, fmt.Errorf("promote: %w", err)
	}
	out := r.clone()
	promoted := out.Generations[at]
	out.Generations = slices.Insert(slices.Delete(out.Generations, at, at+1), 0, promoted)
	out.Rotation = &Rotation{Step: Promoted, Since: now.UTC().Truncate(time.Second), Other: old.Fingerprint()}
	return out, nil
}

// finish drops the old generation.
func (r *Record) finish(guard Guard, now time.Time) (*Record, error) {
	if r.Rotation == nil || r.Rotation.Step != Promoted {
		return nil, r.wrongStep("finish")
	}
	if left := guard.Life - now.Sub(r.Rotation.Since); left > 0 && !guard.Force {
		return nil, tooEarly("finish", left, "certificates and tokens that the old generation signed would be refused",
			fmt.Sprintf("wait until the last of them has been renewed, at %s", now.Add(left).UTC().Format(time.RFC3339)))
	}
	out, err := r.without(r.Rotation.Other)
	if err != nil {
		return nil, err
	}
	if guard.DropImported {
		out.Generations = out.Generations[:1]
	}
	out.Retired = append(out.Retired, r.Rotation.Other)
	out.Retired = out.Retired[max(0, len(out.Retired)-maxRetired):]
	return out, nil
}

// abort drops the new generation, before it has signed anything.
func (r *Record) abort() (*Record, error) {
	if r.Rotation == nil || r.Rotation.Step != Begun {
		return nil, r.wrongStep("abort")
	}
	return r.without(r.Rotation.Other)
}

func (r *Record) without(fingerprint string) (*Record, error) {
	at, err := r.find(fingerprint)
	if err != nil {
		return nil, err
	}
	out := r.clone()
	out.Generations = slices.Delete(out.Generations, at, at+1)
	out.Rotation = nil
	return out, nil
}

// wrongStep returns the error for an out-of-order step, with the next valid step as its hint.
func (r *Record) wrongStep(step string) error {
	state, next := "no rotation is under way", "begin"
	if r.Rotation != nil {
		state = fmt.Sprintf("the rotation was %s at %s", r.Rotation.Step, r.Rotation.Since.UTC().Format(time.RFC3339))
		next = map[string]string{Begun: "promote or abort", Promoted: "finish"}[r.Rotation.Step]
	}
	return reasons.Fail(reasons.PKIBlocked, "the next step is "+next,
		fmt.Errorf("%s CA %s: %s", step, r.Name, state))
}

// ErrTooEarly means that a rotation step was refused but will be allowed later.
var ErrTooEarly = errors.New("too early")

func tooEarly(step string, left time.Duration, consequence, remedy string) error {
	return reasons.Fail(reasons.PKIBlocked, remedy+"; or give --force to accept this",
		fmt.Errorf("%s: %w by %s: %s", step, ErrTooEarly, left.Round(time.Second), consequence))
}
