package condemned

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/node"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

const (
	// lookEvery is the pause between two rounds. It adds to an outage twice. A shorter pause sends more requests during the outage.
	lookEvery = 4 * time.Second
	// idleEvery is the pause while AWS has condemned none of the suspects, which may last for days.
	idleEvery = 12 * time.Second
	lookLimit = 15 * time.Second
	// againAfter is the pause before a step is repeated for an instance whose state has not changed.
	againAfter = 30 * time.Second
)

// Settings are what a Terminator takes from the configuration.
type Settings struct {
	Hook string // the termination hook, if there is one
	API  string // the URL of this master's API server, whose port the others have too
}

// SettingsOf returns a node's settings, and whether the node runs a Terminator.
func SettingsOf(n *node.Node) (s Settings, ends bool) {
	s = Settings{Hook: n.Config.Lifecycle.TerminationHook, API: n.API().Own}
	return s, s.API != "" && n.Config.Health.Does(config.HealthRepair)
}

// Terminator speeds up the termination of condemned, silent machines. All fields are required.
type Terminator struct {
	*node.Base
	Settings
	Self        string // this instance
	Clients     *aws.Clients
	Store       store.Store
	SilentNodes *SilentNodes
	Answers     func(context.Context, []netip.AddrPort) bool

	tracked map[string]*tracked
}

// tracked is what the Terminator remembers about one condemned instance.
type tracked struct {
	watch
	tried   time.Time // when the last step was taken
	triedAs instance  // what AWS said about the instance then
	outcome string    // of that step, for the status
}

// Run watches until ctx ends.
func (t *Terminator) Run(ctx context.Context) {
	defer t.Recorder.Resolve(reasons.InstanceCondemned)
	for pause := lookEvery; sleep.About(ctx, pause) == nil; {
		pause = t.round(ctx)
	}
}

// round checks all suspects once, and returns the pause before the next round.
func (t *Terminator) round(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()

	var found []instance
	suspects, err := t.suspects(ctx)
	if len(suspects) > 0 {
		found, err = t.condemned(ctx, suspects)
	}
	if err != nil {
		t.Logger.Debug("health: cannot find out whether a silent instance is condemned", "error", err)
	}

	was := t.tracked
	t.tracked = map[string]*tracked{}
	texts := make([]string, len(found))
	var judging sync.WaitGroup
	for n, i := range found {
		f := was[i.id]
		if f == nil {
			f = new(tracked)
		}
		t.tracked[i.id] = f
		judging.Go(func() { texts[n] = t.judge(ctx, i, suspects[i.id], f) })
	}
	judging.Wait()
	t.Recorder.SetWarnings(reasons.InstanceCondemned, "", slices.DeleteFunc(texts, func(text string) bool { return text == "" })...)

	if len(suspects) > 0 && !slices.ContainsFunc(found, instance.isCondemned) {
		return idleEvery
	}
	return lookEvery
}

// judge takes the next step for an instance, if a step is due. It returns a warning that is stable while nothing happens, or "".
func (t *Terminator) judge(ctx context.Context, i instance, who suspect, f *tracked) string {
	seen, err := t.look(ctx, i, who)
	if err != nil {
		t.Logger.Debug("health: cannot find out whether a condemned instance lives", "instance", i.id, "error", err)
		f.watch = watch{}
		return f.outcome
	}

	found := f.see(seen)
	switch {
	case found == dead && (i != f.triedAs || time.Since(f.tried) >= againAfter):
		f.tried, f.triedAs, f.outcome = time.Now(), i, t.end(ctx, i, who, seen.sign)
	case found == suspected && i.isCondemned():
		at := f.first.at.Add(silentFor).UTC().Format("15:04:05 UTC")
		return fmt.Sprintf("%s is condemned and silent: this master speeds up its termination at about %s", i.id, at)
	case found == unknown && i.isCondemned():
		return i.id + " is condemned and does not answer, but the store does not show whether it lives: its hook has to time out"
	case found != dead:
		return ""
	}
	return f.outcome
}

// look gathers the signs of an instance's life.
func (t *Terminator) look(ctx context.Context, i instance, who suspect) (s observation, err error) {
	s = observation{at: time.Now(), member: who.member, stopped: i.state == aws.Stopped}
	if s.stopped && !i.blocksSuccessor { // to terminate a master that blocks its successor takes its last bulletin
		return s, nil
	}

	if s.storeNow, err = bulletin.Now(ctx, t.Store, t.Self); err != nil {
		return s, err
	}
	if s.sign, err = bulletin.LastSign(ctx, t.Store, i.id, s.storeNow); err != nil {
		return s, err
	}

	var ports []netip.AddrPort
	for _, port := range who.ports {
		ports = append(ports, netip.AddrPortFrom(i.address, port))
	}
	s.answers = i.address.IsValid() && t.Answers(ctx, ports)
	return s, ctx.Err() // a probe that was cut short proves no silence
}
