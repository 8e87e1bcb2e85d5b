package doctor

import (
	"regexp"
	"strings"
	"testing"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/store"
)

func TestCapacityIsComparedWithTheGroups(t *testing.T) {
	const groups = "DescribeAutoScalingGroups"
	withGroup := func(role, size string) string {
		return strings.Replace(healthy[groups], "<AutoScalingGroups>", "<AutoScalingGroups><member><AutoScalingGroupName>idle</AutoScalingGroupName>"+
			"<MaxSize>"+size+"</MaxSize><Tags><member><Key>rekindle:role</Key><Value>"+role+"</Value></member></Tags></member>", 1)
	}
	small := healthy.with(getObject, healthy[getObject]+"kubernetes: {podCIDRs: [10.42.0.0/22]}\n")
	crowded := small.with(groups, withGroup("minion", "20"))
	prefixes := strings.Replace(healthy["DescribeInstances"], "<tagSet>", "<networkInterfaceSet><item><ipv4PrefixSet><item>"+
		"<ipv4Prefix>10.0.3.16/28</ipv4Prefix></item></ipv4PrefixSet></item></networkInterfaceSet><tagSet>", 1)

	for name, c := range map[string]struct {
		account account
		want    string
	}{
		"just enough":            {small.with(groups, withGroup("minion", "1")), `^ok: .*room for 4 nodes.* reach 2, and 4 during an instance refresh\n$`},
		"no room for a refresh":  {small.with(groups, withGroup("minion", "2")), `^warning: .*reach 3, and 5 during`},
		"a group can outgrow it": {crowded, `^warning: .*reach 21, and 24 during`},
		"a group without Nodes":  {small.with(groups, withGroup("etcd", "20")), `^ok: .*reach 1, and 2 during`},
		"VPC addresses":          {crowded.with("DescribeInstances", prefixes), `^ok: no node uses the overlay`},
		"the mode none":          {crowded.with(getObject, small[getObject]+"network: {mode: none}\n"), `^ok: no node uses the overlay`},
		"a plugin of its own":    {crowded.with("network.json", `{"owner": "cluster"}`), `^ok: no node uses the overlay`},
		"an older policy": {small.with(groups, "!AccessDenied"),
			`^ok: .*reach 1, .*not checked: the maximum size of masters\nok: not checked: .*DescribeAutoScalingGroups`},
	} {
		clients, got := awstest.Clients(t, c.account), ""
		for _, f := range Account(t.Context(), clients, "s3://b/prod", store.NewS3(clients.S3(""), "b", "prod")) {
			if f.Check == "pod networks" {
				got += string(f.State) + ": " + f.Message + "\n"
			}
		}
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got\n%swant %s", name, got, c.want)
		}
	}
}
