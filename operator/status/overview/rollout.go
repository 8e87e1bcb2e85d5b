package overview

import (
	"fmt"
	"time"

	"rekindle/agent/config"
	"rekindle/internal/human"
	rollouts "rekindle/operator/rollout/admin"
)

func (o *Overview) addRollout(r Records, now time.Time) {
	if r.Rollout == nil {
		return
	}
	o.Rollout = new(r.Rollout.Summarise(now))
	if o.Rollout.Result == rollouts.Failed {
		o.problem("publication %s has failed: run `%s`", o.Rollout.Newest, human.Command("rollout", "status", r.Place))
	}
}

func (o *Overview) addKubernetes(r Records) {
	if r.Rollout == nil || r.Rollout.Record.Running.KubernetesVersion() == "" {
		return
	}

	runs := r.Rollout.Record.Running
	version := runs.KubernetesVersion()
	earlier := fmt.Sprint("1.", config.MinorOf(version)-1)
	o.Kubernetes = &Kubernetes{Version: version, SupportEnds: config.SupportEnds(version), ReadableFrom: human.When(runs.CanRead(earlier+".0"), earlier)}
}

func (p sections) kubernetes(k *Kubernetes) []string {
	if k == nil {
		return nil
	}
	return []string{human.Join("; ", k.Version, config.Support(k.Version, p.now), human.When(k.ReadableFrom != "", k.ReadableFrom+" can read the data"))}
}
