//go:build terraform

package terraform

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// oneMaster shrinks an example to what a failover needs.
const oneMaster = `module "cluster" {
  masters             = { count = %s }
  pools               = {}
  api_load_balancer   = null
  create_private_zone = false
}
`

// TestSecondRegion follows docs/guides/failover.md. One Moto is both regions.
func TestSecondRegion(t *testing.T) {
	t.Parallel()
	programs, assets := gather(t)
	here := startMoto(t, "eu-central-1")
	there := *here
	there.region, there.number = "eu-west-1", int(servers.Add(1))

	first := &walk{T: t, workspace: newWorkspace(t, here, "tofu", "production"), machines: newMachines(t, here, programs), assets: assets}
	second := &walk{T: t, workspace: newWorkspace(t, &there, "tofu", "standby"), machines: newMachines(t, &there, programs), assets: assets}
	write(t, filepath.Join(first.dir, "size_override.tf"), fmt.Sprintf(oneMaster, "1"))
	write(t, filepath.Join(second.dir, "size_override.tf"), fmt.Sprintf(oneMaster, `var.stage == "active" ? 1 : 0`))

	first.publish()
	write(t, filepath.Join(second.dir, "terraform.tfvars"), "kms_key_arns = "+first.must(t, "output", "kms_key_arns"))
	second.apply(t, map[string]any{"stage": "standby", "ami_id": there.register(t, "copy")})
	write(t, filepath.Join(first.dir, "terraform.tfvars"), "replica = "+second.must(t, "output", "as_replica"))
	first.apply(t, map[string]any{"ami_id": here.register(t, "first")})
	first.comparePolicies()

	first.boot()
	first.storeMotto()
	first.machines.endAll(t)
	first.replicate()
	replica := second.outputs(t).Store
	t.Log(second.rekindle("doctor", replica))

	second.apply(t, map[string]any{"stage": "detached"})
	if policy := second.resources(t, "aws_s3_bucket_policy.")[0].Attributes["policy"].(string); !strings.Contains(policy, "s3:Replicate*") {
		t.Errorf("the detached standby still takes replicas: %s", policy)
	}
	await(t, "the failover", time.Minute, func() error {
		if out, err := second.command(t, programs.Rekindle, "etcd", "failover", replica, "--yes"); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	})

	second.apply(t, map[string]any{"stage": "active"})
	second.boot()
	if found, err := second.etcd().Get(t.Context(), "/test/motto"); err != nil || len(found.Kvs) != 1 {
		t.Errorf("the second region has %+v, %v", found, err)
	}
	second.examine()

	for stage, want := range map[string]string{"standby": "no standby any more", "detached": "Masters run here"} {
		if out, err := second.run(t, "plan", "-refresh=false", "-var", "stage="+stage); err == nil || !strings.Contains(out, want) {
			t.Errorf("a live cluster may go back to the stage %s: %v\n%s", stage, err, lastWords(out))
		}
	}

	write(t, filepath.Join(first.dir, "keys_override.tf"), "module \"cluster\" {\nkms_key_arns = "+first.must(t, "output", "kms_key_arns")+"}\n")
	if out, err := first.run(t, "plan", "-refresh=false"); err == nil || !strings.Contains(out, "The cluster's data is in") {
		t.Errorf("a plan that deletes the cluster's keys is accepted: %v\n%s", err, lastWords(out))
	}
}

// replicate does what the bucket's rule says. Moto only stores it.
func (w *walk) replicate() {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(w.outputs(w.T).Store, "s3://"), "/")
	client := s3.NewFromConfig(w.machines.config())
	replication, err := client.GetBucketReplication(w.Context(), &s3.GetBucketReplicationInput{Bucket: &bucket})
	if err != nil {
		w.Fatal(err)
	}
	rule := replication.ReplicationConfiguration.Rules[0]
	_, target, _ := strings.Cut(*rule.Destination.Bucket, ":::")

	listed, err := client.ListObjectsV2(w.Context(), &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: rule.Filter.Prefix})
	if err != nil {
		w.Fatal(err)
	}
	for _, object := range listed.Contents {
		head, err := client.HeadObject(w.Context(), &s3.HeadObjectInput{Bucket: &bucket, Key: object.Key})
		if err != nil {
			w.Fatal(err)
		}
		request := &s3.CopyObjectInput{Bucket: &target, Key: object.Key, CopySource: new(bucket + "/" + *object.Key)}
		if head.SSEKMSKeyId != nil {
			request.ServerSideEncryption, request.SSEKMSKeyId = head.ServerSideEncryption, rule.Destination.EncryptionConfiguration.ReplicaKmsKeyID
		}
		if _, err := client.CopyObject(w.Context(), request); err != nil {
			w.Fatal(err)
		}
	}
}
