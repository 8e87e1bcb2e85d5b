package iam

import (
	"encoding/json"
	"flag"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/operator/directory/offline"
)

var update = flag.Bool("update", false, "rewrite the Terraform module's policies, and the manual's")

// Valid values that stand for the variables of the module's templates.
const (
	storeKey   = "arn:aws-xx:kms:us-east-1:111111111111:key/11111111-1111-1111-1111-111111111111"
	secretsKey = "arn:aws-xx:kms:us-east-1:111111111111:key/22222222-2222-2222-2222-222222222222"

	moduleConfig = `{cluster: the-cluster, store: s3://the-bucket/the-cluster, kubernetes: {version: 1.37.2},
  lifecycle: {launchHook: up, terminationHook: down}, pki: {kmsKey: "` + storeKey + `"}, etcd: {backup: {kmsKey: "` + storeKey + `"}}}`
)

var toTemplate = strings.NewReplacer(storeKey, "${store_key}", secretsKey, "${secrets_key}", "aws-xx", "${partition}", "111111111111", "${account}",
	"the-bucket", "${bucket}", "the-cluster", "${cluster}", "ZTHEZONE", "${zone}", "the-address", "${address}", "the-master", "${master}",
	"the-replica", "${replica}", "the-volume", "${volume}", "3001", "${longest_lock}")

// features has the settings that the module's variables add to user-data, by role.
var features = map[string]map[string]string{
	"master": {
		"secrets": `kubernetes: {encryptionKeys: ["` + secretsKey + `"]}`,
		"zone":    `discovery: {zoneID: ZTHEZONE}`,
		"replica": `etcd: {replica: {store: "s3://the-replica/the-cluster"}}`,
		"audit":   `audit: {upload: true}`,
		"lock":    `audit: {upload: true, lockDays: 3000}`,
		"replace": `health: {mode: replace}`,
		"volume":  `volumes: {ebs: [{tag: "rekindle:volume=the-volume", path: /var/lib/etcd/main}]}`,
		"pods":    `access: {pods: [{serviceAccount: a/b, role: "arn:aws:iam::123456789012:role/replaced-by-the-module"}]}`,
	},
	"minion":       {"attached": `volumes: {attached: [{device: /dev/sdf, path: /var/lib/containerd}]}`},
	"loadbalancer": {"address": `addresses: {elasticIP: "rekindle:address=the-address"}`},
}

func statements(t *testing.T, role, settings string) []Statement {
	t.Helper()
	layers := []config.Layer{{Name: "module", Data: []byte(moduleConfig)}, {Name: "feature", Data: []byte(settings)}}
	n, err := PlanNode(offline.Files{Role: role, Facts: offline.Example(), Layers: layers})
	if err != nil {
		t.Fatal(err)
	}
	n.Partition = "aws-xx"
	return n.Policy().Statement
}

// The module's policies are those that `rekindle iam` prints.
func TestTerraformHasThePolicies(t *testing.T) {
	bucket, _ := BucketOf("aws-xx", "s3://the-bucket/the-cluster")
	all := map[string]any{"bucket": ForBucket(bucket)}
	for _, job := range Jobs {
		all[job] = ForJob(job, "aws-xx", bucket, config.Config{Audit: config.Audit{KMSKey: storeKey}})
	}
	for role, settings := range features {
		base := statements(t, role, "")
		byFeature := map[string][]Statement{"base": base}
		for feature, text := range settings {
			byFeature[feature] = slices.DeleteFunc(statements(t, role, text), func(s Statement) bool {
				return slices.ContainsFunc(base, func(b Statement) bool { return reflect.DeepEqual(s, b) })
			})
		}
		all[role] = byFeature
	}

	compareTemplate(t, "policies.json.tftpl", all)
	compareTemplate(t, "key.json.tftpl", ForKey([]string{"arn:aws-xx:iam::111111111111:role/the-master"}))
}

func compareTemplate(t *testing.T, name string, value any) {
	t.Helper()
	path := "../../terraform/generated/" + name
	text, err := json.MarshalIndent(value, "", "  ")
	want := toTemplate.Replace(string(text)) + "\n"
	if err == nil && *update {
		err = os.WriteFile(path, []byte(want), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}

	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s differs from what `rekindle iam` prints (%v): run make golden", path, err)
	}
}
