package iam

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/smithy-go"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/config"
	"rekindle/agent/health/probe/reach"
	"rekindle/operator/directory/offline"
)

func TestTrialsAskOnlyWhatThePolicyAllows(t *testing.T) {
	const key = "arn:aws:kms:us-east-1:123456789012:key/11111111-2222-3333-4444-555555555555"
	clients := awstest.Clients(t, awstest.Refusal(http.StatusBadRequest, "Recorded"))
	for _, c := range []struct{ role, group, settings, want string }{
		{role: "minion"},
		{role: "master", want: "EC2, STS"},
		{role: "minion", group: "g", settings: "lifecycle: {terminationHook: end}", want: "Auto Scaling"},
		{role: "minion", settings: "lifecycle: {launchHook: launch}", want: "Auto Scaling"},
		{role: "minion", group: "g", settings: "health: {mode: replace}\ndiscovery: {zoneID: Z0123456789ABCDEFGHIJ}"},
		{role: "minion", settings: "addresses: {elasticIP: a=b}", want: "EC2"},
		{role: "minion", settings: "addresses: {networkInterface: a=b}", want: "EC2"},
		{role: "minion", settings: "volumes: {ebs: [{tag: data, path: /var/lib/data}]}", want: "EC2"},
		{role: "master", group: "g", settings: "health: {mode: replace}", want: "EC2, STS, Auto Scaling"},
		{role: "master", settings: "pki: {seal: true, kmsKey: '" + key + "'}", want: "EC2, STS, KMS"},
		{role: "master", settings: "kubernetes: {encryptionKeys: ['" + key + "']}", want: "EC2, STS, KMS"},
		{role: "master", settings: "discovery: {zoneID: Z0123456789ABCDEFGHIJ}", want: "EC2, STS, Route 53"},
		{role: "master", settings: "discovery: {mode: route53}", want: "EC2, STS, Route 53"},
	} {
		n, err := PlanNode(offline.Files{Role: c.role, Facts: offline.Example(), Layers: []config.Layer{
			{Name: "cluster.yaml", Data: []byte("cluster: prod\nstore: s3://bucket/prod\nkubernetes: {version: 1.37.2}")},
			{Name: "user-data", Data: []byte(cmp.Or(c.settings, "{}"))}}})
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		n.Untagged = c.group == ""
		allowed := []string{"sts:GetCallerIdentity"} // it needs no permission
		for _, s := range n.Policy().Statement {
			allowed = append(allowed, s.Action...)
		}

		var names []string
		master := c.role == "master"
		for _, s := range reach.Services(reach.Node{Config: &n.Config, Instance: "i-1", Group: c.group, Server: master, Master: master,
			Volumes: len(n.Config.Volumes.EBS) > 0}) {
			names = append(names, s.Name)
			call, asked := errors.AsType[*smithy.OperationError](s.Ask(t.Context(), clients))
			if !asked || !slices.Contains(allowed, strings.ToLower(strings.ReplaceAll(call.ServiceID, " ", ""))+":"+call.OperationName) {
				t.Errorf("%+v: got %v, want one of %q", c, call, allowed)
			}
		}
		if got := strings.Join(names, ", "); got != c.want {
			t.Errorf("%+v: got the services %q", c, got)
		}
	}
}
