package rights

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/operator/directory/offline"
	"rekindle/operator/iam"
)

// LedgerVariable names the file to which all tests of a run append the permissions that they used, as lines "ROLE ACTION". The Makefile sets it.
const LedgerVariable = "REKINDLE_AWS_CALLS"

func record(used map[string]bool) error {
	name := os.Getenv(LedgerVariable)
	if name == "" {
		return nil
	}
	var lines strings.Builder
	for line := range used {
		lines.WriteString(line + "\n")
	}
	file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = file.WriteString(lines.String()) // a single write, because tests append concurrently
	return errors.Join(err, file.Close())
}

const (
	plain = "{cluster: prod, store: s3://bucket/prod}"
	// everything has each setting that adds a permission. TestEverything keeps it complete.
	everything = `pki: {kmsKey: alias/pki, seal: true}
health: {mode: replace}
lifecycle: {launchHook: up}
volumes: {ebs: [{tag: rekindle:volume=etcd-main, path: /var/lib/etcd/main}]}
discovery: {zoneID: Z123}
addresses: {elasticIP: rekindle:address=a, networkInterface: rekindle:interface=a}
files: [{path: /etc/x, from: "ssm:/prod/x"}]
access: {pods: [{serviceAccount: shop/reader, role: "arn:aws:iam::123456789012:role/reader"}]}
`
)

// Unused returns the permissions that `rekindle iam` can print but the ledger lacks. Masters and minions must each use their base
// permissions. A permission added by a setting may be used by any role.
func Unused(ledger string) (unused []string, err error) {
	for _, c := range []struct{ role, settings, user string }{
		{"master", "", "master"}, {"minion", "", "minion"}, {"master", everything, ""}, {"master", "discovery: {zoneName: example.com}", ""},
	} {
		layers := []config.Layer{{Name: "plain", Data: []byte(plain)}, {Name: "settings", Data: []byte(c.settings)}}
		node, err := iam.PlanNode(offline.Files{Layers: layers, Facts: offline.Example(), Role: c.role})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.role, err)
		}
		node.Partition, node.Untagged = "aws", c.settings != ""
		for _, s := range slices.DeleteFunc(node.Policy().Statement, iam.Statement.Indirect) {
			for _, action := range s.Action {
				if line := c.user + " " + action; !strings.Contains(ledger, line+"\n") {
					unused = append(unused, strings.TrimSpace(line))
				}
			}
		}
	}
	slices.Sort(unused)
	return slices.Compact(unused), nil
}
