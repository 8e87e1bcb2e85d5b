package versions

import (
	"strings"
	"testing"
)

func TestRefuse(t *testing.T) {
	for _, c := range []struct {
		software Software
		asked    string
		running  string
		want     string // substring of the error; empty if allowed
	}{
		{Kubernetes, "1.37.2", "", ""},
		{Kubernetes, "1.37.2", "1.36.4", ""},
		{Kubernetes, "1.36.1", "1.36.4", ""}, // a patch downgrade is allowed
		{Kubernetes, "1.37.2", "1.34.3", "set 1.35, then 1.36, then 1.37.2"},
		{Kubernetes, "1.36.4", "1.37.2", "set 1.37 again"},
		{Kubernetes, "1.37.2", "1.37.2 1.36.4", ""},
		{Kubernetes, "1.36.4", "1.37.2 1.36.4", ""}, // rollback of a partial upgrade
		{Kubernetes, "1.38.0", "1.37.2 1.36.4", "set 1.37, then 1.38.0"},
		{Etcd, "3.6.16", "3.5.15", "set 3.5.26, then 3.6.16"},
		{Etcd, "3.6.16", "3.5.26 3.5.25", "set 3.5.26, then 3.6.16"},
		{Etcd, "3.6.16", "3.5.26", ""},
		{Etcd, "3.7.0", "3.5.26", "set 3.6, then 3.7.0"},
		{Etcd, "3.5.26", "3.6.16", "cannot be downgraded"},
		{Etcd, "3.5.26", "3.6.16 3.5.26", ""},
	} {
		err := c.software.CheckServer(c.asked, strings.Fields(c.running))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s beside %q: %v, want %q", c.software.Name, c.asked, c.running, err, c.want)
		}
	}
}

func TestFollow(t *testing.T) {
	for _, c := range []struct {
		asked, running string
		may            bool
	}{
		{"1.37.2", "", true}, {"1.37.2", "1.37.0", true}, {"1.34.3", "1.37.2", true}, {"1.36.9", "1.37.2 1.36.4", true},
		{"1.37.2", "1.37.2 1.36.4", false},
	} {
		if err := Kubernetes.CheckKubelet(c.asked, strings.Fields(c.running)); (err == nil) != c.may {
			t.Errorf("a kubelet %s beside %q: %v", c.asked, c.running, err)
		}
	}
}

// etcd cannot return to an older minor version once no member runs it.
func TestEtcdUpgraded(t *testing.T) {
	for _, c := range []struct {
		own, other, now string
		want            bool
	}{
		{own: "3.5.36", now: "3.6.17", want: true},
		{own: "3.5.36", other: "3.6.17", now: "3.6.17", want: true},
		{own: "3.5.36", other: "3.5.30", now: "3.6.17"},
		{own: "3.6.16", now: "3.6.17"},
		{now: "3.6.17"},
	} {
		r := Record{Servers: map[string]Server{"i-1": {Etcd: c.own}, "i-2": {Etcd: c.other}}}
		if got := r.EtcdUpgraded("i-1", c.now); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
