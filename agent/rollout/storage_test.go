package rollout

import (
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/versions"
)

// The masters have moved to another etcd. One that went back by itself would serve the old one.
func TestNoWayBackAcrossAMoveOfData(t *testing.T) {
	inHerd(t, 3, 0, func(f *herd) {
		for _, n := range f.nodes {
			n.movesData = true
		}
		f.nodes[0].fault, f.nodes[0].after, f.newest = proxyExits, 10*time.Minute, second
		f.run(30 * time.Minute)
		if got := f.count(runsSecond); got != 3 {
			f.Errorf("%d masters run it, want all", got)
		}
	})
}

// The stable publication is the second, and does not boot. The master falls back only if the others keep the objects in the same way.
func TestNoFallbackAcrossAMoveOfData(t *testing.T) {
	for name, differ := range map[string]func(*config.Config){
		"":     func(*config.Config) {},
		"etcd": func(c *config.Config) { c.Etcd.Endpoints = []string{"https://old:2379"} },
		"keys": func(c *config.Config) { c.Kubernetes.EncryptionKeys = []string{config.Unencrypted} },
		"file": func(c *config.Config) { c.Kubernetes.EncryptionConfig = "s3:secrets/old" },
	} {
		var r Record
		for _, p := range []assets.Publication{numbered(1), second} {
			own := Report{Role: "master", Runs: p.Short(), Booted: numbered(1).Short()}
			r, _ = Decide(r, Seen{Instance: "i-1", Own: own, Newest: p, Storage: versions.StorageOf(config.Default())}, time.Now())
		}

		for _, newest := range []assets.Publication{second, numbered(3)} {
			f, self := &Follower{Memory: Memory{Failed: []string{second.ID}}}, &Self{}
			err := f.Boot(t.Context(), View{Newest: newest, Record: r}, self, func(id string) (Loaded, error) {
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
