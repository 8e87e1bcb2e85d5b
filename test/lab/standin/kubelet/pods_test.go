package main

import (
	"os"
	"slices"
	"testing"
	"time"

	"rekindle/test/lab/standin/pods"
	"rekindle/test/lab/standin/root"
)

func manifestWith(image, flag string) string {
	return "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {containers: [{name: c, image: '" + image + "', command: [a, " + flag + "]}]}\n"
}

func TestPodsFollowTheirManifests(t *testing.T) {
	tree(t, map[string]string{"/m/a.yaml": manifestWith("i", "--v=lots")})
	r, err := newPodRunner("/m", "i-1", "127.0.0.9")
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	syncAt := func(second int) pods.Sandbox {
		t.Helper()
		expect(t, r.sync(start.Add(time.Duration(second)*time.Second)), "")
		all, err := pods.Read()
		if err != nil || len(all) != 1 {
			t.Fatalf("got %v, %v; want one sandbox", all, err)
		}
		return all[0]
	}

	var attempts []int
	for second := range 8 {
		containers := syncAt(second).Containers
		attempts = append(attempts, containers[len(containers)-1].Attempt)
	}
	if want := []int{0, 1, 1, 2, 2, 2, 2, 3}; !slices.Equal(attempts, want) {
		t.Errorf("attempts by second: got %v, want %v", attempts, want)
	}

	expect(t, os.WriteFile(root.Path("/m/a.yaml"), []byte(manifestWith("i:missing", "--v=2")), 0o644), "")
	if got := syncAt(8).Containers; len(got) != 0 {
		t.Errorf("a missing image has the containers %v", got)
	}

	expect(t, os.WriteFile(root.Path("/m/a.yaml"), []byte(manifestWith("i", "--v=2")), 0o644), "")
	good := syncAt(9)
	if len(good.Containers) != 1 || good.Containers[0].Exited {
		t.Fatalf("got %v, want one running container", good.Containers)
	}

	r, err = newPodRunner("/m", "i-1", "127.0.0.9")
	expect(t, err, "")
	if got := syncAt(10); got.ID != good.ID || got.Containers[0].ID != good.Containers[0].ID {
		t.Errorf("the next kubelet has %v, want %v", got, good)
	}
	expect(t, good.Stop(), "")
	if syncAt(11).ID == good.ID {
		t.Error("a stopped sandbox is not replaced")
	}

	expect(t, os.Remove(root.Path("/m/a.yaml")), "")
	expect(t, r.sync(start), "")
	if all, _ := pods.Read(); len(all) != 0 {
		t.Errorf("a removed manifest has the sandboxes %v", all)
	}
}
