package region_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/pki"
	"rekindle/operator/iam"
	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/storm/witness/wait"
)

// With exactly the policies that `rekindle iam` prints, nodes become ready, clean up after failed backups and are never denied. They use
// every non-S3 permission. `make test-rights` covers the S3 permissions.
func TestLeastRights(t *testing.T) {
	r, assets, binary := start(t)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	userData := "store: " + store + "\nlifecycle: {launchHook: up, terminationHook: down}\nfiles: [{path: /etc/motto, from: 'ssm:/demo/motto'}]\n" +
		"discovery: {zoneID: " + r.Cloud.CreateZone("internal.demo", true) + "}\n"
	r.Cloud.SetParameter("/demo/motto", "hello", false)
	file := filepath.Join(t.TempDir(), "user-data.yaml")
	if err := os.WriteFile(file, []byte(userData), 0o644); err != nil {
		t.Fatal(err)
	}
	policies, may := map[string][]byte{}, map[string][]string{}
	for role, profile := range map[string]string{"master": region.MasterProfile, "minion": region.NodeProfile} {
		out, err := exec.CommandContext(ctx, binary, "iam", filepath.Join(assets, "cluster.yaml"), file, "--role", role, "--partition", "aws-cn").Output()
		if err != nil {
			t.Fatal(err)
		}
		policies[profile] = out
		var policy iam.Policy
		if err := json.Unmarshal(out, &policy); err != nil {
			t.Fatal(err)
		}
		for _, s := range slices.DeleteFunc(policy.Statement, iam.Statement.Indirect) {
			may[role] = append(may[role], slices.DeleteFunc(s.Action, func(a string) bool { return strings.HasPrefix(a, "s3:") })...)
		}
	}
	if err := r.Limit(ctx, store, policies); err != nil {
		t.Fatal(err)
	}
	launch := func(role, profile string) {
		err := r.Cloud.CreateGroup(cloud.GroupSpec{
			Name: role, Desired: 1, Tags: map[string]string{"rekindle:role": role, "rekindle:cluster": "demo"},
			Hooks:    []cloud.Hook{{Name: "up", Transition: cloud.Launching, Heartbeat: 10 * time.Minute}, {Name: "down", Transition: cloud.Terminating}},
			Template: cloud.InstanceSpec{Type: "m5.large", Role: profile, UserData: []byte(userData), Metadata: cloud.MetadataOptions{Tags: true}},
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	const heartbeat = "autoscaling:RecordLifecycleActionHeartbeat"
	launch("minion", region.NodeProfile)
	awaitAction(ctx, t, r, "minion", heartbeat) // it waits for a master
	launch("master", region.MasterProfile)
	failBackups(ctx, t, r, ready(ctx, t, r, "master"), binary)
	ready(ctx, t, r, "minion")
	hangMaster(ctx, t, r)
	for role, actions := range may {
		for _, action := range actions {
			if action != heartbeat {
				awaitAction(ctx, t, r, role, action)
			}
		}
	}
	for _, request := range r.Cloud.Requests() {
		if request.Status == http.StatusForbidden {
			t.Errorf("refused: %+v", request)
		}
	}
	for _, request := range r.S3.Requests() {
		if request.Status == http.StatusForbidden && request.Fault == "" && request.AccessKeyID != "" { // probes for the server are unsigned
			t.Errorf("refused: %+v", request)
		}
	}
}

// hangMaster makes the only master hang in a group that launches first. Its successor has to end it in service, in its termination hook
// and in its shutdown.
func hangMaster(ctx context.Context, t *testing.T, r *region.Region) {
	t.Helper()
	awaitStates(ctx, t, r, "minion", "InService") // it needs a master for that
	awaitStates(ctx, t, r, "master", "InService")

	r.Cloud.LaunchBeforeTerminate(true)
	r.Cloud.SetDelays(cloud.Delays{HungShutdown: time.Hour})
	old := r.Members("master")[0].ID
	if err := r.Hang(old, region.Hang{CheckFails: true}); err != nil {
		t.Fatal(err)
	}
	ready(ctx, t, r, "master", old)
}

// awaitAction waits until a node of the role has made that request.
func awaitAction(ctx context.Context, t *testing.T, r *region.Region, role, action string) {
	t.Helper()
	wait.Must(ctx, t, action+" by a "+role, func() error {
		for _, request := range r.Cloud.Requests() {
			if i := r.Cloud.Instance(request.Instance); i != nil && i.Group == role && request.Service+":"+request.Action == action {
				return nil
			}
		}
		return errors.New("there was none")
	})
}

// failBackups makes backups fail during upload and during verification, with and without versioning. Each must delete what it stored.
func failBackups(ctx context.Context, t *testing.T, r *region.Region, master *node.Node, binary string) {
	t.Helper()
	const dir = "/etc/kubernetes/pki/etcd/"
	secure, err := pki.ClientTLS(os.ReadFile, master.Path(dir+"healthcheck-client.crt"), master.Path(dir+"healthcheck-client.key"), master.Path(dir+"ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + r.Cloud.Instance(master.ID).PrivateIP.String() + ":2379"}, TLS: secure})
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.S3.Client().PutBucketVersioning(ctx, &awss3.PutBucketVersioningInput{Bucket: new("rekindle-test"),
		VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled}})
	// 30 MB compress to more than one part.
	if err := errors.Join(err, keyspace.Write(ctx, client, keyspace.Fill{Prefix: "/fill/", Keys: 3000, Size: 10_000}), client.Close()); err != nil {
		t.Fatal(err)
	}
	unreadable := s3.Fault{Method: http.MethodGet, Path: "/rekindle-test/cluster/etcd/main/backups/*", Do: s3.Deny}
	for _, c := range []struct {
		cleanup string // prefix of the DELETE request's query
		faults  []s3.Fault
	}{
		{"uploadId", []s3.Fault{{Method: http.MethodPut, Query: "partNumber=2", Do: s3.Deny}}},
		{"versionId", []s3.Fault{unreadable}},
		{"x-id=DeleteObject", []s3.Fault{unreadable, {Query: "versions", Do: s3.NotImplemented}}},
	} {
		for _, fault := range c.faults {
			r.S3.Faults().Add(fault)
		}
		out, err := exec.CommandContext(ctx, binary, "etcd", "snapshot", "--root", master.Root).CombinedOutput()
		r.S3.Faults().Clear()
		if err == nil || !slices.ContainsFunc(r.S3.Requests(), func(q s3.Request) bool {
			return q.Method == http.MethodDelete && q.Status == http.StatusNoContent && strings.HasPrefix(q.Query, c.cleanup)
		}) {
			t.Errorf("no DELETE with %s after the backup: %v\n%s", c.cleanup, err, out)
		}
	}
}
