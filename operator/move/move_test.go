package move

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/plan/encryption"
	"rekindle/operator/directory/offline"
	"rekindle/operator/etcd/admin"
)

// alike returns our masters, and an old control plane that is the same.
func alike(t *testing.T) (*Old, Ours) {
	t.Helper()
	layer := config.Layer{Data: []byte("{cluster: prod, kubernetes: {version: 1.37.2}}")}
	_, in, err := offline.Files{Role: "master", Facts: offline.Example(), Layers: []config.Layer{layer}}.Input()
	if err != nil {
		t.Fatal(err)
	}
	ours := Ours{Config: &in.Config, Authorities: map[string]*pki.Authority{}}
	ours.Plan, err = plan.Make(in)
	for _, name := range pki.Names {
		a, errNew := pki.New(name, pki.Algorithms[0], time.Hour, time.Now())
		ours.Authorities[name], err = a, errors.Join(err, errNew)
	}
	if err != nil {
		t.Fatal(err)
	}

	return &Old{
		Kubernetes: "1.37.0", Etcd: "3.6.5", Names: []string{"kubernetes.default", "100.64.0.1"}, DNS: "100.64.0.10",
		APIServer: plannedFlags(ours.Plan, "kube-apiserver"), ControllerManager: plannedFlags(ours.Plan, "kube-controller-manager"),
		ClientCAs: ours.Authorities[pki.Kubernetes].Certificates, ProxyCAs: ours.Authorities[pki.FrontProxy].Certificates,
		TokenKeys: []string{pki.KeyID(ours.Authorities[pki.ServiceAccount].Keys[0])}, Secrets: map[string]encryption.Secret{"": {Value: []byte("k8s\x00")}},
	}, ours
}

func TestCompare(t *testing.T) {
	same, ours := alike(t)
	same.APIServer["etcd-servers-overrides"] = []string{"/events#https://127.0.0.1:4002"}
	if c := Compare(same, ours); len(c.Differences) > 0 {
		t.Fatalf("equal control planes differ: %+v", c.Differences)
	}

	flag := func(name, value string) func(*Old) { return func(o *Old) { o.APIServer[name] = []string{value} } }
	for _, c := range []struct {
		what   string
		change func(*Old)
		blocks bool
	}{
		{"Kubernetes' minor version", func(o *Old) { o.Kubernetes = "1.36.9" }, true},
		{"etcd's minor version", func(o *Old) { o.Etcd = "3.5.26" }, true},
		{"the keys of kubernetes", func(o *Old) { o.ClientCAs = slices.Concat(o.ClientCAs, o.ProxyCAs) }, true},
		{"the keys of service-account", func(o *Old) { o.TokenKeys = nil }, true},
		{"the API server's names", func(o *Old) { o.Names = []string{"api.example.com"} }, true},
		{"the keys of Secrets", func(o *Old) { o.Secrets = map[string]encryption.Secret{"aescbc:k": {}} }, true},
		{"the keys of Secrets", flag("encryption-provider-config", "/etc/keys.yaml"), true},
		{"--etcd-servers-overrides", flag("etcd-servers-overrides", "/events#https://a,/pods#https://b"), true},
		{"--secure-port", flag("secure-port", "443"), true},
		{"--service-cluster-ip-range", flag("service-cluster-ip-range", "10.96.0.0/12"), true},
		{"the issuer of tokens", flag("service-account-issuer", "https://api.internal.prod"), true},
		{"the audience of tokens", flag("api-audiences", "kubernetes.svc.default"), true},
		{"admission plugins", flag("enable-admission-plugins", "Priority,AlwaysPullImages"), false},
		{"--token-auth-file", flag("token-auth-file", "/etc/tokens.csv"), false},
		{"the address of DNS", func(o *Old) { o.DNS = "10.96.0.10" }, true},
		{"kube-proxy", func(o *Old) { o.ProxyDaemonSet = true }, true},
		{"the labels of Nodes", func(o *Old) { o.Relabels = true }, true},
		{"the API server's flags", func(o *Old) { o.APIServer = nil }, false},
	} {
		old := *same
		old.APIServer = maps.Clone(old.APIServer)
		c.change(&old)
		got := Compare(&old, ours).Differences
		if !slices.ContainsFunc(got, func(d Difference) bool { return d.What == c.what && d.Blocks == c.blocks && d.Remedy != "" }) {
			t.Errorf("got %+v, want %s with blocks %t", got, c.what, c.blocks)
		}
	}
}

func TestOldServersReadNewSecrets(t *testing.T) {
	old, ours := alike(t)
	old.Secrets = map[string]encryption.Secret{"aescbc:one": {}, "kms:theirs": {}}

	for providers, want := range map[string]bool{
		"{aescbc: {keys: [{name: one}, {name: two}]}}, {identity: {}}": false,
		"{kms: {name: theirs}}":                           false,
		"{aescbc: {keys: [{name: two}, {name: one}]}}":    true,
		"{secretbox: {keys: [{name: one}]}}":              true,
		"{identity: {}}, {aescbc: {keys: [{name: one}]}}": true,
	} {
		file, err := encryption.Parse([]byte("{kind: EncryptionConfiguration, resources: [{resources: [secrets], providers: [" + providers + "]}]}"))
		if err != nil {
			t.Fatal(err)
		}

		ours.Encryption = file
		got := slices.ContainsFunc(Compare(old, ours).Differences, func(d Difference) bool {
			return d.What == "the key for new Secrets" && d.Blocks
		})
		if got != want {
			t.Errorf("%s: blocks is %t, want %t", providers, got, want)
		}
	}
}

// lineage returns a record with members at 10.0.0.1 and so on. The names of the old ones begin with "old".
func lineage(move string, names ...string) *etcd.Lineage {
	l := &etcd.Lineage{Generation: 1, State: etcd.Running, Move: move}
	for i, name := range names {
		m := etcd.Member{Name: name, Instance: name, PeerURL: name, Address: "10.0.0." + string(rune('1'+i))}
		if strings.HasPrefix(name, "old") {
			m.Instance = etcd.Foreign
		}
		l.Members = append(l.Members, m)
	}
	return l
}

var backedUp = []backup.Entry{{Generation: 1, Complete: true}}

func TestSteps(t *testing.T) {
	manual, err := os.ReadFile("../../docs/guides/move-in.md")
	if err != nil {
		t.Fatal(err)
	}
	old, ours := alike(t)
	other := *old
	other.Kubernetes = "1.35.0"
	both := lineage("", "old-a", "i-1")

	for _, c := range []struct {
		facts      Facts
		step, says string
		open       bool
	}{
		{Facts{}, "keys", "pki import", true},
		{Facts{Ours: Ours{Authorities: ours.Authorities}}, "publish", "convert", true},
		{Facts{Ours: ours}, "adopt", "--live", true},
		{Facts{Ours: ours, Cluster: &Cluster{Old: &other}}, StepCompare, "BLOCKS", true},
		{Facts{Ours: ours, Record: lineage("", "old-a", "old-b", "old-c", "i-1")}, "masters", "etcd needs 3 of its 4 voters", true},
		{Facts{Ours: ours, Record: both}, "masters", "first backup", true},
		{Facts{Ours: ours, Record: both, Backups: backedUp, Cluster: &Cluster{OldNodes: []Node{{Name: "busy"}}}}, "workers", "busy", true},
		{Facts{Ours: ours, Record: both, Backups: backedUp, Cluster: &Cluster{OldAPIs: []string{"10.0.0.1"}}}, "retire", "closes the way back", true},
		{Facts{Ours: ours, Record: lineage("", "old-a", "old-b", "i-1", "i-2"), Backups: backedUp, Cluster: &Cluster{Tool: Kops}}, "retire", "keep it running", true},
		{Facts{Ours: ours, Record: lineage("", "i-1"), Cluster: &Cluster{Leftovers: []string{"daemonsets/x"}}}, "clean up", "kops delete cluster", false},
		{Facts{Ours: ours, Record: lineage("", "i-1"), Cluster: &Cluster{}}, StepDone, "has moved in", false},
		{Facts{Ours: ours, Record: lineage(etcd.Imported)}, "import", "second cluster", true},
		{Facts{Ours: ours, Record: lineage(etcd.Returned, "old-a", "i-1")}, "back", "interrupted", true},
	} {
		var out strings.Builder
		r := Assess(c.facts)
		r.Print(&out)
		if r.Next.Name != c.step || r.WayBack.Open != c.open || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), c.says) {
			t.Errorf("want the step %s with %q, and open %t; got\n%s", c.step, c.says, c.open, &out)
		}
		if c.step != StepDone && !strings.Contains(string(manual), "\n## "+c.step+"\n") {
			t.Errorf("docs/guides/move-in.md has no section %q", c.step)
		}
	}
}

func TestObjections(t *testing.T) {
	record, cluster := lineage("", "old-a", "old-b", "i-1", "i-2"), new(Cluster)
	survey := func(servers, healthy string) Survey {
		s := Survey{APIServers: strings.Fields(servers), Live: admin.LiveStatus{Health: map[string]peers.Health{}}}
		for name := range strings.FieldsSeq(healthy) {
			s.Live.Health[name] = peers.Health{Name: name, Leader: 1}
		}
		return s
	}
	retiring := func(s Survey, backups []backup.Entry) []admin.Objection {
		return s.AgainstRetiring(Facts{Record: record, Backups: backups, Cluster: cluster}, record.Members[0])
	}

	const all = "old-a old-b i-1 i-2"
	busy := Facts{Record: record, Backups: backedUp, Cluster: &Cluster{OldNodes: []Node{{Name: "worker"}}}}
	last := Facts{Record: lineage("", "old-a", "i-1"), Backups: backedUp, Cluster: cluster}
	forced := survey("10.0.0.1", "old-a") // with --force-new-cluster
	forced.Live.View = &peers.View{Members: []peers.Member{{PeerURLs: []string{"old-a"}}}}
	for _, c := range []struct {
		got  []admin.Objection
		want string
	}{
		{retiring(survey("10.0.0.3", all), backedUp), ""},
		{retiring(survey("10.0.0.3", "old-b i-1"), backedUp), ""},
		{retiring(survey("10.0.0.1 10.0.0.3", all), backedUp), "still runs"},
		{retiring(survey("10.0.0.3", all), nil), "not stored a backup"},
		{retiring(survey("10.0.0.3", "old-a i-1 i-2"), backedUp), "old-b is not healthy"},
		{survey("10.0.0.3", all).AgainstRetiring(busy, record.Members[0]), "`workers` comes first"},
		{retiring(survey("10.0.0.3 10.0.0.9", all), backedUp), ""},
		{survey("10.0.0.2", all).AgainstRetiring(last, record.Members[0]), ""},
		{survey("10.0.0.2 10.0.0.9", all).AgainstRetiring(last, record.Members[0]), "10.0.0.9 still runs"},
		{forced.AgainstGoingBack(record), ""},
		{survey("10.0.0.1", "old-a old-b").AgainstGoingBack(record), ""},
		{survey("10.0.0.3", all).AgainstGoingBack(record), "no API server would be left"},
	} {
		if c.want == "" && len(c.got) > 0 || c.want != "" && (len(c.got) != 1 || !strings.Contains(c.got[0].Why, c.want)) {
			t.Errorf("got %+v, want %q", c.got, c.want)
		}
	}
}

func TestOnlyAnUnusedAdoptionIsAbandoned(t *testing.T) {
	for name, c := range map[string]struct {
		facts    Facts
		possible bool
	}{
		"no master has joined":            {Facts{Record: lineage("", "old-a")}, true},
		"a master is a member":            {Facts{Record: lineage("", "old-a", "i-1")}, false},
		"masters have left their backups": {Facts{Record: lineage("", "old-a"), Backups: backedUp}, false},
	} {
		got, err := AgainstAbandoning(c.facts, os.ErrDeadlineExceeded)
		if (err == nil) != c.possible || (len(got) == 1) != c.possible {
			t.Errorf("%s: got %+v and %v, want it possible with --force: %t", name, got, err, c.possible)
		}
	}
}
