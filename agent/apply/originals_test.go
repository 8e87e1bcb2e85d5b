package apply_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
)

// withImage returns a node that has an entry of each kind, and has applied an empty plan.
func withImage(t *testing.T) *node {
	t.Helper()
	n := newNode(t)
	n.Checkpoints = true
	root := n.host.Root()
	for _, dir := range []string{"/etc/empty", "/etc/ssl/certs", "/etc/ssl/private", "/etc/systemd/system", "/opt/tool"} {
		must(t, os.MkdirAll(root+dir, 0o750))
	}
	for _, name := range []string{"/etc/resolv.conf", "/etc/same", "/etc/mode", "/etc/ssl/certs/ca.pem", "/opt/tool/run"} {
		must(t, os.WriteFile(root+name, []byte("image"), 0o640))
	}
	must(t, os.Symlink("../run/nowhere", root+"/etc/link"))
	must(t, os.Symlink("ca.pem", root+"/etc/ssl/certs/hash.0"))

	n.apply(new(plan.Plan))
	return n
}

// overImage returns a plan that takes each of those entries, by a file, an asset or an archive.
func overImage(t *testing.T, n *node, edition string) *plan.Plan {
	t.Helper()
	archive := tarball(t, "certs/", "certs/ca.pem", "certs/hash.0 -> "+edition, "certs/"+edition, "private/", "new/", "new/a")
	return &plan.Plan{
		Dirs: []plan.Dir{{Path: "/opt/tool", Mode: 0o711}},
		Assets: []plan.Asset{
			{Object: "ssl-" + edition, SHA256: n.store.put(t, "ssl-"+edition, archive), Path: "/etc/ssl", Unpack: true},
			{Object: "run-" + edition, SHA256: n.store.put(t, "run-"+edition, edition), Path: "/opt/tool/run"},
		},
		Files: []plan.File{
			{Path: "/etc/added", Content: edition},
			{Path: "/etc/empty", Content: edition},
			{Path: "/etc/link", Content: edition},
			{Path: "/etc/mode", Content: "image", Mode: 0o600},
			{Path: "/etc/resolv.conf", Content: edition},
			{Path: "/etc/same", Content: "image", Mode: 0o640},
		},
	}
}

// visible is tree without what the agent keeps for itself.
func visible(t *testing.T, n *node) string {
	t.Helper()
	isOwn := func(line string) bool {
		return strings.Contains(line, "/var/lib/rekindle/") || strings.Contains(line, apply.KeptDir)
	}
	return strings.Join(slices.DeleteFunc(strings.Split(tree(t, n.host.Root()), "\n"), isOwn), "\n")
}

func TestDroppedPathsGetTheirOriginalsBack(t *testing.T) {
	n := withImage(t)
	n.Checkpoints = false
	image := tree(t, n.host.Root())
	was, err := os.Lstat(n.path("/etc/resolv.conf"))
	must(t, err)

	n.apply(overImage(t, n, "first"))
	n.apply(overImage(t, n, "second"))
	n.settled(overImage(t, n, "second"))
	n.apply(new(plan.Plan))

	if now := tree(t, n.host.Root()); now != image {
		t.Errorf("the tree is\n%s\nwant the image's:\n%s", now, image)
	}
	if is, err := os.Lstat(n.path("/etc/resolv.conf")); err != nil || !os.SameFile(was, is) {
		t.Errorf("resolv.conf is another file (%v), want the same one, with its owner and labels", err)
	}
	n.settled(new(plan.Plan))
}

func TestOriginalsSurviveACrashAtAnyPoint(t *testing.T) {
	t.Parallel()
	for _, undoing := range []bool{false, true} {
		for at := 1; ; at++ {
			n := withImage(t)
			image := visible(t, n)
			interrupted := overImage(t, n, "first")
			if undoing {
				n.apply(interrupted)
				interrupted = new(plan.Plan)
			}

			f := &faulty{Host: n.host, Units: n.units, at: at, kill: true, after: true}
			if !f.attempt(t, n, interrupted) {
				break
			}
			if at%2 == 0 {
				n.apply(overImage(t, n, "second"))
			}
			n.apply(new(plan.Plan))
			if now := visible(t, n); now != image {
				t.Fatalf("after a crash at %d (undoing: %t) the tree is\n%s\nwant the image's:\n%s", at, undoing, now, image)
			}
		}
	}
}

// files returns the lines of a tree that are no directories. Going back leaves those that a plan has made to the next apply.
func files(tree string) string {
	isDir := func(line string) bool { return strings.HasPrefix(line, "d") }
	return strings.Join(slices.DeleteFunc(strings.Split(tree, "\n"), isDir), "\n")
}

func TestAnyHistoryGoesBackToItsCheckpointsAndToTheImage(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		random, n := rand.New(rand.NewPCG(seed, 0)), withImage(t)
		image := visible(t, n)
		at := map[apply.Checkpoint]string{apply.LastLoad: image, apply.LastBoot: image}

		for step := range 12 {
			c := []apply.Checkpoint{apply.LastLoad, apply.LastBoot}[random.IntN(2)]
			switch random.IntN(4) {
			case 0:
				must(t, c.Advance(t.Context(), n.host))
				at[c] = visible(t, n)
			case 1:
				changed, err := c.Changed(n.host)
				must(t, err)
				_, err = n.GoBack(t.Context(), c)
				must(t, err)
				if now := visible(t, n); files(now) != files(at[c]) {
					t.Fatalf("seed %d, step %d: back at %s the tree is\n%s\nwant\n%s", seed, step, c, now, at[c])
				}
				if len(changed) > 0 {
					must(t, apply.LastBoot.Advance(t.Context(), n.host))
					at[apply.LastLoad], at[apply.LastBoot] = visible(t, n), visible(t, n)
				}
			default:
				p := overImage(t, n, fmt.Sprint(random.IntN(2)))
				p.Files = slices.DeleteFunc(p.Files, func(plan.File) bool { return random.IntN(2) == 0 })
				p.Assets = slices.DeleteFunc(p.Assets, func(plan.Asset) bool { return random.IntN(2) == 0 })
				n.apply(p)
				n.settled(p)
			}
		}

		n.apply(new(plan.Plan))
		if now := visible(t, n); now != image {
			t.Fatalf("seed %d: the tree is\n%s\nwant the image's:\n%s", seed, now, image)
		}
	}
}

func TestGoingBackLeavesTheClustersOwnFiles(t *testing.T) {
	n := withImage(t)
	p := authorized(master(t, n))
	n.apply(p)

	changed, err := apply.LastBoot.Changed(n.host)
	must(t, err)
	for _, own := range []string{caCrt, adminConf, "/usr/local/bin/kubelet", "/etc/systemd/system/kubelet.service", p.Etcd[0].ConfigPath} {
		if slices.Contains(changed, own) {
			t.Errorf("a boot would take %s back", own)
		}
	}
}

func TestUnitsOfTheImageReturnToTheirState(t *testing.T) {
	n := withImage(t)
	for _, name := range []string{"clock.service", "overridden.service", "firewall.service"} {
		n.units.known["image/"+name] = ""
		n.units.active[name], n.units.enabled[name] = "active", true
	}
	n.units.active["firewall.service"], n.units.enabled["firewall.service"] = "inactive", false
	image := fmt.Sprint(n.units.active, n.units.enabled)

	n.apply(&plan.Plan{
		Files: []plan.File{{Path: "/etc/systemd/system/overridden.service", Content: "[Service]\n"}},
		Units: []plan.Unit{
			{Name: "clock.service", State: plan.Stopped},
			{Name: "overridden.service", State: plan.Started},
			{Name: "firewall.service", State: plan.Started, Enable: true},
		},
	})
	n.apply(new(plan.Plan))

	if now := fmt.Sprint(n.units.active, n.units.enabled); now != image {
		t.Errorf("the units are %s, want the image's %s", now, image)
	}
	n.settled(new(plan.Plan))
}

func TestPathsThatAnEarlierAgentHasTakenAreNamed(t *testing.T) {
	n := withImage(t)
	p := &plan.Plan{Files: []plan.File{{Path: "/etc/resolv.conf", Content: "a"}, {Path: "/etc/made/by/us", Content: "a"}}}
	n.apply(p)
	must(t, os.Remove(n.path(apply.OriginalsPath))) // 0.2.0 has only the record

	for _, next := range []*plan.Plan{p, {}, {}} {
		n.apply(next)
		lost, err := apply.LostOriginals(n.host)
		must(t, err)
		n.want("lost originals", lost, "/etc/resolv.conf")
	}

	must(t, os.WriteFile(n.path("/etc/resolv.conf"), []byte("by hand"), 0o644))
	n.apply(p)
	n.apply(new(plan.Plan))
	if text, err := n.host.Read("/etc/resolv.conf"); string(text) != "by hand" {
		t.Errorf("resolv.conf has %q (%v), want what the operator has put back", text, err)
	}
}

func TestLivingFilesAreNotReplaced(t *testing.T) {
	for _, name := range []string{"/etc/hosts", "/var/lib/etcd/db", apply.RecordPath} {
		n := withImage(t)
		must(t, n.host.MkdirAll(path.Dir(name)))
		if name != apply.RecordPath {
			must(t, os.WriteFile(n.path(name), []byte("lives"), 0o600))
		}

		sum := n.store.put(t, "a.tar", tarball(t, path.Base(name)))
		_, err := n.Apply(t.Context(), &plan.Plan{Assets: []plan.Asset{{Object: "a.tar", SHA256: sum, Path: path.Dir(name), Unpack: true}}})
		text, _ := n.host.Read(name)
		if err == nil || !strings.Contains(err.Error(), name) || string(text) == path.Base(name) {
			t.Errorf("%s: got %v and the content %q, want a refusal that names it", name, err, text)
		}
	}
}

func TestImageFilesLeaveOutWhatIsPublished(t *testing.T) {
	n := withImage(t)
	n.apply(overImage(t, n, "first"))

	at, published, err := apply.ImageFiles(n.host, "/etc/ssl/certs")
	must(t, err)
	n.want("published", published, "/etc/ssl/certs/ca.pem", "/etc/ssl/certs/first", "/etc/ssl/certs/hash.0")
	if text, err := n.host.Read(at["/etc/ssl/certs/ca.pem"]); string(text) != "image" || at["/etc/ssl/certs/first"] != "" {
		t.Errorf("got %q (%v) from %v, want the image's text, and no entry for the new file", text, err, at)
	}
}

func TestGoingBackRestartsTheUnitsThatReadTheFiles(t *testing.T) {
	n := withImage(t)
	for _, name := range []string{"resolver.service", "other.service", "exclusive.service"} {
		n.units.known["image/"+name] = ""
	}
	p := &plan.Plan{
		Files: []plan.File{{Path: "/etc/resolv.conf", Content: "bad"}},
		Units: []plan.Unit{
			{Name: "resolver.service", State: plan.Started, Inputs: []string{"/etc/resolv.conf"}},
			{Name: "other.service", State: plan.Started},
			{Name: "exclusive.service", State: plan.Started, Inputs: []string{"/etc/resolv.conf"}, Exclusive: true},
		},
	}
	n.apply(p)
	n.units.did()

	_, err := n.GoBack(t.Context(), apply.LastLoad)
	must(t, err)
	n.want("going back", n.units.did(), "restart resolver.service")
}

func TestWayBackKeepsAFileWhoseReferenceDoesNotAnswer(t *testing.T) {
	n := withImage(t)
	secret := plan.File{Path: "/etc/key", From: "ssm:/key"}
	n.apply(&plan.Plan{Files: []plan.File{secret, {Path: "/etc/resolv.conf", Content: "bad"}}})
	n.Secrets = secrets{}

	back := &plan.Plan{Files: []plan.File{secret}}
	if _, err := n.Apply(t.Context(), back); err == nil {
		t.Error("an ordinary apply succeeds without the reference, want an error")
	}
	n.Returning = true
	n.want("the way back", n.apply(back), "restore file /etc/resolv.conf")

	back.Files[0].From = "ssm:/other"
	if _, err := n.Apply(t.Context(), back); err == nil {
		t.Error("the content of another reference is accepted, want an error")
	}
}
