package member

import (
	"testing"

	"rekindle/agent/etcd"
)

// Learners and members that lost their data do not count as available peers.
func TestBesides(t *testing.T) {
	record := &etcd.Lineage{Members: []etcd.Member{
		{Instance: "i-1", Address: "10.0.0.1", ClientURL: "https://a:2379"},
		{Instance: "i-2", Address: "10.0.0.2", ClientURL: "https://b:2379"},
		{Instance: "i-3", Address: "10.0.0.3", ClientURL: "https://c:2379", Learner: true},
		{Instance: "i-4", Address: "10.0.0.4", ClientURL: "https://d:2379", Lost: "disk"},
	}}
	if all, others := membersAndPeers(record, "i-1"); len(all) != 4 || len(others) != 1 || others[0].URL != "https://b:2379" {
		t.Errorf("%v %v", all, others)
	}
	if all, _ := membersAndPeers(record, "i-5"); all != nil {
		t.Errorf("i-5 is no member: %v", all)
	}
	if all, _ := membersAndPeers(nil, "i-1"); all != nil {
		t.Errorf("there is no record: %v", all)
	}
}
