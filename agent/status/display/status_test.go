package display

import (
	"bytes"
	"flag"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/status/statustest"
	"rekindle/internal/human"
)

var update = flag.Bool("update", false, "write the golden files")

func TestStatusTextGolden(t *testing.T) {
	now := statustest.BootStart.Add(2 * time.Hour)
	ready := statustest.Full()
	ready.State, ready.Reason, ready.Message, ready.Hint = status.StateReady, reasons.Ready, "", ""
	ready.Agent.Stopped, ready.Agent.Once = statustest.BootStart.Add(time.Minute), true
	ready.Node = &status.Node{Ready: true, Since: statustest.At(10)}
	ready.Waits, ready.Warnings, ready.Assets.Stale = nil, nil, false
	ready.Certificates[1].RenewAfter = ready.Certificates[1].NotAfter
	ready.Authorities[0].Rotating, ready.Join = false, nil
	failed := &status.Status{State: status.StateFailed, Reason: reasons.AssetCorrupt, Since: statustest.BootStart, Message: "assets: bin/kubelet:\x1b[2J sha256 mismatch",
		Hint: reasons.AssetCorrupt.Hint(), Agent: status.Agent{Version: "v0.1.0", PID: 812, Started: statustest.BootStart}, Boot: status.Boot{Started: statustest.BootStart}}
	stale, at7201 := statustest.Full(), statustest.BootStart.Add(7201*time.Second)
	stale.Agent.Stopped = at7201
	stale.Stale = &status.Stale{Reason: reasons.AgentNotRunning, Message: "the agent has not been running since " + human.Time(at7201), Hint: reasons.AgentNotRunning.Hint()}
	stale.Certificates[0].NotAfter, stale.Join.Listen = now.Add(-2*time.Minute), ""
	for name, s := range map[string]*status.Status{"degraded": statustest.Full(), "ready": ready, "failed": failed, "stale": stale} {
		statustest.Golden(t, "status-"+name+".txt", statusText(s, false, now), *update)
	}
	statustest.Golden(t, "status-colour.txt", statusText(statustest.Full(), true, now), *update)
}

// The etcd section fits in 100 columns in every state.
func TestEtcdTextGolden(t *testing.T) {
	now := statustest.BootStart.Add(2 * time.Hour)
	for name, etcd := range etcds {
		t.Run(name, func(t *testing.T) {
			e, p := etcd(), &printer{now: now}
			p.etcd(&e)
			statustest.Golden(t, "etcd-"+name+".txt", p.Bytes(), *update)
			for line := range strings.Lines(p.String()) {
				if utf8.RuneCountInString(line) > 101 {
					t.Errorf("longer than a terminal is wide: %s", line)
				}
			}
		})
	}
}

func TestStatusTextColour(t *testing.T) {
	var plain, colour bytes.Buffer
	if err := WriteStatus(&plain, statustest.Full(), false); err != nil {
		t.Fatal(err)
	}
	if err := WriteStatus(&colour, statustest.Full(), true); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(plain.String(), "\x1b") || !strings.Contains(colour.String(), "\x1b[1;33mDEGRADED\x1b[0m") {
		t.Error("colour does not follow the argument")
	}
}

// etcds are the states an operator may see.
var etcds = map[string]func() status.Etcd{
	"leader":   statustest.LeadingEtcd,
	"follower": statustest.FollowingEtcd,
	"full":     statustest.FullEtcd,
	"quorum": func() status.Etcd {
		e := statustest.EtcdOf("wait quorum", "wait", "no quorum answers (10.0.2.5:2379: connection refused), and not everyone is gone: "+
			"i-0bbb12de34f567891 on i-0bbb12de34f567891 (stopped)",
			"start the instances that are stopped; if one is lost for good, terminate it, or run `rekindle etcd recover`", "empty")
		e.Members = e.Members[1:]
		return e
	},
	"restoring": func() status.Etcd {
		e := statustest.EtcdOf("resume restore", "restore", "this instance began to restore 2/20260310T091243Z-29001", "", "empty")
		e.Member, e.Lineage.State, e.Members = statustest.MasterID.Instance, "restoring", e.Members[:1]
		return e
	},
	"unread": statustest.UnreadEtcd,
	"gone": func() status.Etcd {
		e := statustest.EtcdOf("run without record", "start", "the lineage is gone from the store; etcd keeps running", "write a new one with `rekindle etcd adopt`", "busy")
		e.Member, e.Lineage = statustest.MasterID.Instance, nil
		return e
	},
	"failing": func() status.Etcd {
		e := statustest.LeadingEtcd()
		e.Backup.Taken = statustest.At(-3600)
		e.Backup.Failed, e.Backup.FailedAt = "store s3://prod-store/k8s: etcd/main/backups/3/20260314T112243Z-51004/manifest.json: 403 AccessDenied: "+
			"allow s3:PutObject on the store to the instance's role", statustest.At(7130)
		e.Delta = nil
		return e
	},
	"never": func() status.Etcd {
		e := statustest.LeadingEtcd()
		e.Backup = &status.EtcdBackup{Interval: 900, Failed: "spool /var/lib/rekindle/spool: no space left on device", FailedAt: statustest.At(7190)}
		e.Delta, e.Drill = nil, nil
		return e
	},
	"elected": func() status.Etcd { // a leader that has not read the store yet
		e := statustest.LeadingEtcd()
		e.Led, e.Equal, e.Compared, e.Backup, e.Delta, e.Drill = statustest.At(7199), "", time.Time{}, &status.EtcdBackup{Interval: 900}, &status.EtcdDelta{Interval: 2}, nil
		for i := range e.Members {
			e.Members[i].Health, e.Members[i].DBSize = "", 0
		}
		return e
	},
	"first": func() status.Etcd { // a new cluster whose first backup failed
		e := statustest.LeadingEtcd()
		e.Lineage.Generation, e.Delta, e.Drill = 1, &status.EtcdDelta{Interval: 2}, nil
		e.Backup = &status.EtcdBackup{Interval: 900, Failed: "spool /var/lib/rekindle/spool: no space left on device", FailedAt: statustest.At(7190)}
		return e
	},
	"disabled": func() status.Etcd {
		e := statustest.LeadingEtcd()
		e.Backup, e.Delta, e.Drill = nil, nil, nil
		return e
	},
	"nospace": func() status.Etcd {
		e := statustest.LeadingEtcd()
		e.Members[0].DBSize, e.Members[0].InUse = 8<<30, 7900<<20
		e.Alarms = []string{"NOSPACE i-0abc12de34f567890: the keys themselves fill the database: delete what nobody needs, or raise etcd.quotaBytes"}
		return e
	},
}

// discoveries are the states an operator may see.
var discoveries = map[string]func() *status.Discovery{
	"full":   statustest.FullDiscovery,
	"minion": statustest.MinionDiscovery,
	"master": func() *status.Discovery {
		d := statustest.FullDiscovery()
		d.Mode, d.Error, d.Proxy, d.Since = "gossip", "", nil, statustest.At(-4*statustest.Day)
		d.Route53 = &status.Route53{Zone: d.Route53.Zone, State: "ready", Wrote: statustest.At(3600)}
		return d
	},
	"no-zone": func() *status.Discovery {
		d := statustest.FullDiscovery()
		d.Mode, d.Error, d.Proxy, d.Names = "gossip", "", nil, d.Names[:1]
		d.Route53 = &status.Route53{State: "silent", Error: "ListHostedZonesByName: connection refused", Hint: "check the route table", Next: statustest.At(-60)}
		return d
	},
	"master-waits": func() *status.Discovery {
		d := statustest.FullDiscovery()
		d.Proxy, d.Names, d.Nodes, d.Masters = nil, nil, 1, 1
		d.Mode, d.Error = "gossip", ""
		d.Route53 = &status.Route53{State: "unknown"}
		return d
	},
	"alone": func() *status.Discovery {
		return &status.Discovery{Mode: "static", Nodes: 1, Proxy: &status.Proxy{Listen: "127.0.0.1:6443", Open: 1}}
	},
}

// The discovery section fits in 100 columns in every mode.
func TestDiscoveryTextGolden(t *testing.T) {
	for name, discovery := range discoveries {
		t.Run(name, func(t *testing.T) {
			p := &printer{now: statustest.BootStart.Add(2 * time.Hour)}
			p.discovery(discovery())
			statustest.Golden(t, "discovery-"+name+".txt", p.Bytes(), *update)
			for line := range strings.Lines(p.String()) {
				if utf8.RuneCountInString(line) > 101 {
					t.Errorf("longer than a terminal is wide: %s", line)
				}
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"version":1,"state":"ready","waits":[{"name":"a\u001b[2J"}],"units":null,"apply":{"at":"2026-03-14T09:26:53Z"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := status.Parse(data)
		if err != nil {
			return
		}
		text := statusText(s, false, statustest.BootStart)
		if strings.ContainsRune(string(text), '\x1b') {
			t.Errorf("an escape sequence reached the terminal: %q", text)
		}
	})
}
