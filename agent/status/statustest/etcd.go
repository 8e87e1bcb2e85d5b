package statustest

import "rekindle/agent/status"

var etcdMembers = []status.EtcdMember{
	{Name: "i-0abc12de34f567890", Instance: "i-0abc12de34f567890", Address: "10.0.1.5"},
	{Name: "i-0bbb12de34f567891", Instance: "i-0bbb12de34f567891", Address: "10.0.2.5"},
	{Name: "i-0ccc12de34f567892", Instance: "i-0ccc12de34f567892", Address: "10.0.3.5", Learner: true},
}

// EtcdOf returns the status of a cluster of three with the given decision and data state.
func EtcdOf(row, verdict, why, hint, data string) status.Etcd {
	return status.Etcd{
		Cluster: "main", Verdict: verdict, Row: row, Why: why, Hint: hint, Decided: At(6000), Data: data,
		Lineage: &status.EtcdLineage{UID: "5f1c0a9e7d3b2c44", Generation: 3, State: "running", Holder: "i-0abc12de34f567890"},
		Members: append([]status.EtcdMember{}, etcdMembers...), Alarms: []string{}, Aside: []status.EtcdAside{},
	}
}

// FollowingEtcd returns the status of a follower.
func FollowingEtcd() status.Etcd {
	e := EtcdOf("running", "start", "etcd runs", "", "busy")
	e.Member = etcdMembers[0].Name
	return e
}

// LeadingEtcd returns the status of the leader of a healthy cluster.
func LeadingEtcd() status.Etcd {
	e := FollowingEtcd()
	e.Leads, e.Led, e.Equal, e.Compared = true, At(600), "equal", At(3600)
	for i := range e.Members {
		m := &e.Members[i]
		m.Health, m.Version, m.DBSize, m.InUse, m.Quota = "ok", "3.6.16", 312<<20, 120<<20, 8<<30
	}
	e.Backup = &status.EtcdBackup{Interval: 900, ID: "3/20260314T112243Z-48213", Taken: At(6950), Revision: 48213, Size: 312 << 20, Stored: 41 << 20, Count: 37}
	e.Delta = &status.EtcdDelta{Interval: 2, Reaches: 51004, Proved: At(7198), Held: 1300}
	e.Drill = &status.EtcdDrill{At: At(-5 * 3600), Backup: "3/20260314T042243Z-31009", Revision: 33120, Seconds: 41.2}
	return e
}

// FullEtcd returns an Etcd with every JSON key set.
func FullEtcd() status.Etcd {
	e := LeadingEtcd()
	e.Hint, e.Lineage.Change = "nothing", "promote i-0ccc12de34f567892 by i-0ccc12de34f567892"
	e.Lineage.Unknown = "store s3://prod-store/k8s: etcd/main/lineage.json: 503 SlowDown"
	e.Members[1].Health = "10.0.2.5:2379: status: context deadline exceeded"
	e.Members[2].Lost, e.Members[2].Instance = "operator", "i-0ddd12de34f567893"
	e.Alarms = []string{"NOSPACE i-0abc12de34f567890"}
	e.Backup.Failed, e.Backup.FailedAt = "store s3://prod-store/k8s: 403 AccessDenied", At(7100)
	e.Delta.Failed, e.Drill.Failed = "store s3://prod-store/k8s: 503 SlowDown", "what was restored is torn: page 7: already freed"
	e.Built = &status.EtcdBuilt{At: At(-4 * Day), Generation: 3, Backup: "2/20260310T091243Z-29001", Revision: 1000029001, Seconds: 12.3,
		Warnings: []string{"backup 2/20260310T092743Z-29907 is corrupt and was passed over: chunk 3: sha256 mismatch"}}
	e.Aside = []status.EtcdAside{{Path: "/var/lib/etcd/main/aside-20260310T092501Z", Since: At(-4 * Day), Bytes: 310 << 20, Why: "own data is torn: page 7: already freed"}}
	return e
}

// UnreadEtcd returns the status of a member that waits because the lineage cannot be read.
func UnreadEtcd() status.Etcd {
	e := EtcdOf("unknown", "wait", "the lineage cannot be read: store s3://prod-store/k8s: 403 AccessDenied",
		"allow s3:GetObject and s3:ListBucket on the store", "sound")
	e.Lineage, e.Members = &status.EtcdLineage{Unknown: "store s3://prod-store/k8s: 403 AccessDenied"}, []status.EtcdMember{}
	return e
}
