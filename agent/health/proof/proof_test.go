package proof

import (
	"testing"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

func TestOnlyMainsDataThatWasSetAsideKeepsADisk(t *testing.T) {
	for cluster, keeps := range map[string]bool{"main": true, "events": false} {
		warning := status.Warning{Reason: reasons.EtcdDataSetAside, Message: "etcd " + cluster + ": data was set aside"}
		if err := MayGo([]status.Warning{warning}); (err != nil) != keeps {
			t.Errorf("%s: got %v, want the disk kept: %t", cluster, err, keeps)
		}
	}
}
