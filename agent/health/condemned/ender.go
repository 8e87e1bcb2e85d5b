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
	// lookEvery is the pause between looks. It adds to an outage twice, and less sends more requests during one.
	lookEvery = 4 * time.Second
	// idleEvery is the pause while AWS has condemned none of the suspects, which may last for days.
	idleEvery = 12 * time.Second
	lookLimit = 15 * time.Second
	// againAfter is the pause before an instance in the same state is ended again.
	againAfter = 30 * time.Second
)

// Settings are what an Ender takes from the configuration.
type Settings struct {
	Hook string // the termination hook, if there is one
	API  string // the URL of this master's API server, whose port the others have too
}

// SettingsOf returns a node's settings, and whether it ends machines.
func SettingsOf(n *node.Node) (s Settings, ends bool) {
	s = Settings{Hook: n.Config.Lifecycle.TerminationHook, API: n.API().Own}
	return s, s.API != "" && n.Config.Health.Does(config.HealthRepair)
}

// Ender ends condemned, silent machines. All fields are required.
type Ender struct {
	*node.Base
	Settings
	Self    string // this instance
	Clients *aws.Clients
	Store   store.Store
	Leading *Leading
	Answers func(context.Context, []netip.AddrPort) bool

	cases map[string]*file
}

// file is what is known about one condemned instance.
type file struct {
	watch
	tried   time.Time // when its end was last hurried
	triedAs instance  // what AWS said about it then
	outcome string    // of that, for the status
}

// Run watches until ctx ends.
func (e *Ender) Run(ctx context.Context) {
	defer e.Recorder.Resolve(reasons.InstanceCondemned)
	for pause := lookEvery; sleep.About(ctx, pause) == nil; {
		pause = e.round(ctx)
	}
}

// round looks at all suspects once, and returns the pause before the next.
func (e *Ender) round(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()

	var found []instance
	suspects, err := e.suspects(ctx)
	if len(suspects) > 0 {
		found, err = e.condemned(ctx, suspects)
	}
	if err != nil {
		e.Logger.Debug("health: cannot find out whether a silent instance is condemned", "error", err)
	}

	was := e.cases
	e.cases = map[string]*file{}
	texts := make([]string, len(found))
	var judging sync.WaitGroup
	for n, i := range found {
		f := was[i.id]
		if f == nil {
			f = new(file)
		}
		e.cases[i.id] = f
		judging.Go(func() { texts[n] = e.judge(ctx, i, suspects[i.id], f) })
	}
	judging.Wait()
	e.Recorder.SetWarnings(reasons.InstanceCondemned, "", slices.DeleteFunc(texts, func(text string) bool { return text == "" })...)

	if len(suspects) > 0 && !slices.ContainsFunc(found, instance.isCondemned) {
		return idleEvery
	}
	return lookEvery
}

// judge ends an instance if that is due. It returns a warning that is stable while nothing happens, or "".
func (e *Ender) judge(ctx context.Context, i instance, who suspect, f *file) string {
	seen, err := e.look(ctx, i, who)
	if err != nil {
		e.Logger.Debug("health: cannot find out whether a condemned instance lives", "instance", i.id, "error", err)
		f.watch = watch{}
		return f.outcome
	}

	found := f.see(seen)
	switch {
	case found == dead && (i != f.triedAs || time.Since(f.tried) >= againAfter):
		f.tried, f.triedAs, f.outcome = time.Now(), i, e.end(ctx, i, who, seen.sign)
	case found == suspected && i.isCondemned():
		at := f.first.at.Add(silentFor).UTC().Format("15:04:05 UTC")
		return fmt.Sprintf("%s is condemned and silent: this master hurries its end at about %s", i.id, at)
	case found == unknown && i.isCondemned():
		return i.id + " is condemned and does not answer, but the store does not show whether it lives: its hook has to time out"
	case found != dead:
		return ""
	}
	return f.outcome
}

// look gathers the signs of an instance's life.
func (e *Ender) look(ctx context.Context, i instance, who suspect) (s sight, err error) {
	s = sight{at: time.Now(), member: who.member, stopped: i.state == aws.Stopped}
	if s.stopped && !i.blocksSuccessor { // the end of that one needs its last bulletin
		return s, nil
	}

	if s.storeNow, err = bulletin.Now(ctx, e.Store, e.Self); err != nil {
		return s, err
	}
	if s.sign, err = bulletin.LastSign(ctx, e.Store, i.id, s.storeNow); err != nil {
		return s, err
	}

	var ports []netip.AddrPort
	for _, port := range who.ports {
		ports = append(ports, netip.AddrPortFrom(i.address, port))
	}
	s.answers = i.address.IsValid() && e.Answers(ctx, ports)
	return s, ctx.Err() // a look that was cut short has heard nothing
}
