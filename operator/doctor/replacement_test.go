package doctor

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/store"
)

func TestAMastersGroupThatLaunchesFirstIsShown(t *testing.T) {
	const settings, groups = "DescribeAccountSettings", "DescribeAutoScalingGroups"
	optedIn := healthy.with(settings, strings.Replace(healthy[settings], "disabled", "enabled", 1))
	withPolicy := func(size, least, most int) account {
		return optedIn.with(groups, fmt.Sprintf(`<R><DescribeAutoScalingGroupsResult><AutoScalingGroups><member>
<AutoScalingGroupName>masters</AutoScalingGroupName><DesiredCapacity>%d</DesiredCapacity><Instances>%s</Instances>
<InstanceMaintenancePolicy><MinHealthyPercentage>%d</MinHealthyPercentage><MaxHealthyPercentage>%d</MaxHealthyPercentage>
</InstanceMaintenancePolicy></member></AutoScalingGroups></DescribeAutoScalingGroupsResult></R>`,
			size, strings.Repeat("<member/>", size), least, most))
	}

	for name, c := range map[string]struct {
		account account
		want    string
	}{
		"the account's setting":   {optedIn, `^replacement warning: .*has enabled launchBeforeTerminate.*MinHealthyPercentage=0,`},
		"an unknown setting":      {healthy.with(settings, "!AccessDenied"), `^replacement warning: .*does not tell`},
		"a cleared policy":        {withPolicy(1, -1, -1), `^replacement warning: masters has no maintenance policy`},
		"a policy that rounds up": {withPolicy(3, 90, 120), `^replacement warning: the maintenance policy .*MinHealthyPercentage=66,`},
		"the module's for one":    {withPolicy(1, 0, 100), `^$`},
		"the module's for three":  {withPolicy(3, 66, 100), `^$`},
	} {
		clients := awstest.Clients(t, c.account)
		got := problems(Account(t.Context(), clients, "s3://b/prod", store.NewS3(clients.S3(""), "b", "prod")))
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got\n%s\nwant %s", name, got, c.want)
		}
	}
}
