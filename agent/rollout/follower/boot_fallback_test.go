package follower

import (
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/versions"
)

// The stable publication is the second, and does not boot. The master falls back only if the others keep the objects in the same way.
func TestNoFallbackAcrossAMoveOfData(t *testing.T) {
	second := numbered(2)
	for name, differ := range map[string]func(*config.Config){
		"":     func(*config.Config) {},
		"etcd": func(c *config.Config) { c.Etcd.Endpoints = []string{"https://old:2379"} },
		"keys": func(c *config.Config) { c.Kubernetes.EncryptionKeys = []string{config.Unencrypted} },
		"file": func(c *config.Config) { c.Kubernetes.EncryptionConfig = "s3:secrets/old" },
	} {
		var r record.Record
		for _, p := range []assets.Publication{numbered(1), second} {
			own := record.NodeReport{Role: "master", Runs: p.Short(), Booted: numbered(1).Short()}
			r, _ = decision.Decide(r, decision.Input{Instance: "i-1", Own: own, Newest: p, Storage: versions.StorageOf(config.Default())}, time.Now())
		}

		for _, newest := range []assets.Publication{second, numbered(3)} {
			f, self := &Follower{Memory: memory.Memory{Failed: []string{second.ID}}}, &choice.Node{}
			err := f.Boot(t.Context(), record.View{Newest: newest, Record: r}, self, func(id string) (Loaded, error) {
				c := config.Default()
				c.Role = "master"
				if id != second.ID {
					differ(c)
				}
				return Loaded{Publication: assets.Publication{ID: id}, Config: c, Server: true}, nil
			})
			if stays := f.boot.with.ID == second.ID; err != nil || stays != (name != "") {
				t.Errorf("with the difference %q it boots %s (%v)", name, f.boot.with.ID, err)
			}
		}
	}
}
