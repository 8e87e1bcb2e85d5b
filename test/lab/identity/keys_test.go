package identity

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/pki"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store/storekey"
	"rekindle/test/fake/s3"
	"rekindle/test/lab/identity/clusters"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
)

// TestMinionCannotReadKeys checks that a minion's credentials and disk give no access to the cluster's private keys.
func TestMinionCannotReadKeys(t *testing.T) {
	t.Parallel()
	c, _, minion := agedCluster(t)
	own := c.Cloud.Credentials(minion.ID)
	client := c.S3.ClientFor(s3.Key{ID: own.AccessKeyID, Secret: own.SecretAccessKey}, own.SessionToken)
	for _, name := range pki.Names {
		key := storekey.Authority(name)
		if _, err := c.ReadStoreAs(t.Context(), minion.ID, c.Place, key); !denied(err) {
			t.Errorf("the minion reads %s: %v", key, err)
		}
		c.Object(t.Context(), t, key) // the key exists
		if _, err := c.ReadStoreAs(t.Context(), minion.ID, c.Place, pki.BundleKey(name)); err != nil {
			t.Error(err)
		}
		for _, key := range []string{key, pki.BundleKey(name)} {
			_, err := client.PutObject(t.Context(), &awss3.PutObjectInput{
				Bucket: &c.Bucket, Key: aws.String("cluster/" + key), Body: strings.NewReader("{}"),
			})
			if !denied(err) {
				t.Errorf("the minion writes %s: %v", key, err)
			}
		}
	}
	if _, err := os.Stat(minion.Path(clusters.Places[pki.Kubernetes].Key)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the authority's key on the minion's disk: got %v, want no such file", err)
	}
}

func denied(err error) bool { return err != nil && strings.Contains(err.Error(), "AccessDenied") }

// TestMasterThatMayNotReadKeys checks that an unreadable key is never treated as missing. The boot continues once access is granted.
func TestMasterThatMayNotReadKeys(t *testing.T) {
	t.Parallel()
	c := cluster(t, "denied")
	key := storekey.Authority(pki.Kubernetes)
	role := fmt.Sprintf("arn:%s:iam::%s:role/%s", c.Cloud.Partition(), c.Cloud.AccountID(), region.MasterProfile)
	var allowed []string
	for _, path := range []string{"manifest.json", "roles/*", "etcd/*", "discovery/*", "nodes/*", "locks/*", "pki/public/*",
		"pki/private/conditional-writes", storekey.Authority(pki.Etcd), storekey.Authority(pki.FrontProxy), storekey.Authority(pki.ServiceAccount)} {
		allowed = append(allowed, "cluster/"+path)
	}
	allow := func(paths []string) {
		t.Helper()
		if err := c.S3.SetPolicy(t.Context(), c.Bucket,
			s3.Statement{Principals: []string{role}, Actions: []string{"s3:ListBucket", "s3:ListBucketVersions"}, Resources: []string{""}},
			s3.Statement{Principals: []string{role}, Actions: []string{"s3:GetObject", "s3:PutObject"}, Resources: paths},
		); err != nil {
			t.Fatal(err)
		}
	}
	allow(allowed)
	n := c.Launch(t, c.Spec("master"))
	failed := blocked(t, n, key)
	if failed.Reason != reasons.StoreAccessDenied && failed.Reason != reasons.PKIBlocked || !strings.Contains(failed.Hint, "s3:GetObject") {
		t.Errorf("%s: %s: %s", failed.Reason, failed.Message, failed.Hint)
	}
	for _, q := range c.S3.Requests() {
		if q.Method == http.MethodPut && q.Path == c.Path(key) {
			t.Errorf("it wrote %s: %d", q.Path, q.Status)
		}
	}
	if data, err := c.ReadStore(t.Context(), c.Place, key); !strings.Contains(fmt.Sprint(err), "StatusCode: 404") {
		t.Errorf("%s: got %d bytes and %v, want no such object", key, len(data), err)
	}

	allow(append(allowed, "cluster/"+key))
	clusters.Await(t.Context(), t, "the master boots", func() error {
		s, err := n.Status()
		if err == nil && s.State != status.StateReady {
			err = fmt.Errorf("%s: %s: %s", s.State, s.Reason, s.Message)
		}
		return err
	})
	if a := c.Authority(t.Context(), t, pki.Kubernetes); a.Key == nil {
		t.Error("no key in the store")
	}
}

// blocked waits until the agent reports a failure whose message contains why.
func blocked(t *testing.T, n *node.Node, why string) (s *status.Status) {
	t.Helper()
	clusters.Await(t.Context(), t, "the boot fails", func() (err error) {
		s, err = n.Status()
		if err == nil && (s.State != status.StateFailed || !strings.Contains(s.Message, why)) {
			err = fmt.Errorf("%s: %s: %s", s.State, s.Reason, s.Message)
		}
		return err
	})
	return s
}

// TestStoreAway checks that a master with valid certificates on disk keeps running, and warns about the CAs it cannot read.
func TestStoreAway(t *testing.T) {
	t.Parallel()
	c, master, _ := agedCluster(t)
	before, err := clusters.Leaves(master)
	if err != nil {
		t.Fatal(err)
	}
	away := func(do s3.Effect) *s3.ActiveFault {
		return c.S3.Faults().Add(s3.Fault{Path: c.Path("pki/*"), AccessKeyID: c.Cloud.Credentials(master.ID).AccessKeyID, Do: do})
	}
	goesOn := func(fault *s3.ActiveFault, when string) {
		t.Helper()
		s := clusters.Ready(t.Context(), t, master)
		if s.State != status.StateReady || warned(s) != len(pki.Names) || fault.Hits() == 0 {
			t.Errorf("%s: %s, warnings %v, %d requests failed", when, s.State, s.Warnings, fault.Hits())
		}
		now, err := clusters.Leaves(master)
		if err != nil || !maps.EqualFunc(before, now, func(a, b clusters.Leaf) bool { return a.Equal(b.Certificate) }) {
			t.Errorf("%s: the certificates are others: %v", when, err)
		}
	}
	fault := away(s3.Deny)
	clusters.Resync(t.Context(), t, master)
	goesOn(fault, "denied at a resync")
	fault.Remove()
	clusters.Resync(t.Context(), t, master)
	clusters.Await(t.Context(), t, "the warnings go", func() error {
		s, err := master.Status()
		if err == nil && warned(s) > 0 {
			err = errors.New(s.Warnings[0].Message)
		}
		return err
	})

	fault = away(s3.Reset) // retried for a minute, because the failure may be transient
	defer fault.Remove()
	if err := master.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	goesOn(fault, "unreachable at a boot")
}

// warned counts the warnings about CAs that could not be read.
func warned(s *status.Status) int {
	count := 0
	for _, w := range s.Warnings {
		if w.Reason == reasons.CertificateNotRenewed && strings.Contains(w.Message, "stays in use") {
			count++
		}
	}
	return count
}
