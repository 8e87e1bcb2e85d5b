package doctor

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/store"
)

func activities(newestFirst ...string) string {
	return "<R><DescribeScalingActivitiesResult><Activities>" + strings.Join(newestFirst, "") + "</Activities></DescribeScalingActivitiesResult></R>"
}

func launch(status, message string, age time.Duration) string {
	return fmt.Sprintf(`<member><Description>Launching a new EC2 instance</Description><StatusCode>%s</StatusCode>
<StatusMessage>%s</StatusMessage><StartTime>%s</StartTime></member>`, status, message, time.Now().Add(-age).UTC().Format(time.RFC3339))
}

// with returns a copy that has other answers, given after their requests.
func (a account) with(pairs ...string) account {
	a = maps.Clone(a)
	for i := 0; i < len(pairs); i += 2 {
		a[pairs[i]] = pairs[i+1]
	}
	return a
}

func TestRefusedLaunchesAreShown(t *testing.T) {
	const (
		asked   = "DescribeScalingActivities"
		noVCPUs = "You have requested more vCPU capacity than your current vCPU limit of 5 allows"
	)
	empty := healthy.with("DescribeInstances", "<R/>",
		"DescribeAutoScalingGroups", strings.Replace(healthy["DescribeAutoScalingGroups"], "<member/>", "", 1))

	for name, c := range map[string]struct {
		account account
		want    string
	}{
		"the quota": {empty.with(asked, activities(launch("Failed", noVCPUs, 0))), `launches failed: masters has 0 of 1 .*limit of 5.*raise the quota`},
		"the key":   {empty.with(asked, activities(launch("Cancelled", "Client.InvalidKMSKey.InvalidState", 0))), `launches failed: .*` + scalingRole},
		"a refresh": {healthy.with(asked, activities(launch("InProgress", "", 0), launch("Failed", noVCPUs, 0))), `^launches warning: the last launch`},
		"mended":    {healthy.with(asked, activities(launch("Successful", "", 0), launch("Failed", noVCPUs, 0))), `^$`},
		"long ago":  {healthy.with(asked, activities(launch("Failed", noVCPUs, 2*time.Hour))), `^$`},
	} {
		clients := awstest.Clients(t, c.account)
		got := problems(Account(t.Context(), clients, "s3://b/prod", store.NewS3(clients.S3(""), "b", "prod")))
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got\n%s\nwant %s", name, got, c.want)
		}
	}
}

func TestRoomForAFirstCluster(t *testing.T) {
	limit := func(n int) account {
		return healthy.with("GetServiceQuota", fmt.Sprintf(`{"Quota": {"Value": %d}}`, n))
	}
	others := func(old, now string) account {
		return limit(10).with("DescribeInstances", strings.Replace(healthy["DescribeInstances"], old, now, 1))
	}
	ownKey := healthy.with("GetEbsDefaultKmsKeyId", "<R><kmsKeyId>k</kmsKeyId></R>", "GetKeyPolicy", `{"Policy": "root"}`, "ListGrants", "{}",
		"DescribeKey", `{"KeyMetadata": {"Arn": "k", "Enabled": true, "KeyManager": "CUSTOMER"}}`)

	for name, c := range map[string]struct {
		account account
		want    string
	}{
		"enough":            {limit(12), `^$`},
		"a new account":     {limit(5), `^quotas failed: 3 of 5 on-demand vCPUs are free.* needs 6: .*L-1216C47A --desired-value 12$`},
		"no refresh":        {limit(11), `^quotas warning: .* needs 10`},
		"no address":        {limit(1), `quotas failed: 0 of 1 elastic IP addresses`},
		"another series":    {others("m5.large", "inf1.xlarge"), `^$`},
		"a spot instance":   {others("<cpuOptions>", "<instanceLifecycle>spot</instanceLifecycle><cpuOptions>"), `^$`},
		"a key of its own":  {ownKey, `^disk key warning: .*neither its policy nor a grant`},
		"with a policy":     {ownKey.with("GetKeyPolicy", `{"Policy": "role/`+scalingRole+`"}`), `^$`},
		"with a grant":      {ownKey.with("GetKeyPolicy", "!Denied", "ListGrants", `{"Grants": [{"GranteePrincipal": "`+scalingRole+`"}]}`), `^$`},
		"a disabled key":    {ownKey.with("DescribeKey", `{"KeyMetadata": {"Enabled": false}}`), `^disk key failed`},
		"AWS's key, by ARN": {ownKey.with("DescribeKey", `{"KeyMetadata": {"Enabled": true, "KeyManager": "AWS"}}`), `^$`},
	} {
		if got := problems(Room(t.Context(), awstest.Clients(t, c.account), ExampleInstanceType)); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got\n%s\nwant %s", name, got, c.want)
		}
	}
}
