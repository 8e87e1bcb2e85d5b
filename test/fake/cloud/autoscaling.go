package cloud

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

var autoscalingOperations = map[string]operation{
	"CompleteLifecycleAction":             completeLifecycleAction,
	"DescribeAccountSettings":             describeAccountSettings,
	"DescribeAutoScalingGroups":           describeAutoScalingGroups,
	"DescribeAutoScalingInstances":        describeAutoScalingInstances,
	"DescribeInstanceRefreshes":           describeInstanceRefreshes,
	"DescribeLifecycleHooks":              describeLifecycleHooks,
	"DescribeScalingActivities":           describeScalingActivities,
	"EnterStandby":                        enterStandby,
	"ExitStandby":                         exitStandby,
	"RecordLifecycleActionHeartbeat":      recordLifecycleActionHeartbeat,
	"ResumeProcesses":                     resumeProcesses,
	"SetDesiredCapacity":                  setDesiredCapacity,
	"SetInstanceHealth":                   setInstanceHealth,
	"TerminateInstanceInAutoScalingGroup": terminateInAutoScalingGroup,
}

type xmlMember struct {
	InstanceID string `xml:"InstanceId"`
	Type       string `xml:"InstanceType"`
	Zone       string `xml:"AvailabilityZone"`
	State      string `xml:"LifecycleState"`
	Health     string `xml:"HealthStatus"`
	Protected  bool   `xml:"ProtectedFromScaleIn"`
	Group      string `xml:"AutoScalingGroupName,omitempty"`
	Image      string `xml:"ImageId"`
	Version    int    `xml:"LaunchTemplate>Version"`
}

type xmlGroupTag struct {
	Key        string
	Value      string
	Propagate  bool   `xml:"PropagateAtLaunch"`
	ResourceID string `xml:"ResourceId"`
	Type       string `xml:"ResourceType"`
}

type xmlAutoScalingGroup struct {
	Name        string        `xml:"AutoScalingGroupName"`
	ARN         string        `xml:"AutoScalingGroupARN"`
	Min         int           `xml:"MinSize"`
	Max         int           `xml:"MaxSize"`
	Desired     int           `xml:"DesiredCapacity"`
	HealthCheck string        `xml:"HealthCheckType"`
	Grace       int           `xml:"HealthCheckGracePeriod"`
	Cooldown    int           `xml:"DefaultCooldown"`
	Created     string        `xml:"CreatedTime"`
	Zones       []string      `xml:"AvailabilityZones>member"`
	Version     int           `xml:"LaunchTemplate>Version"`
	Subnets     string        `xml:"VPCZoneIdentifier"`
	Members     []xmlMember   `xml:"Instances>member"`
	Tags        []xmlGroupTag `xml:"Tags>member"`
	Suspended   []xmlProcess  `xml:"SuspendedProcesses>member"`
	Maintenance *Maintenance  `xml:"InstanceMaintenancePolicy"`
	Abandoned   string        `xml:"InstanceLifecyclePolicy>RetentionTriggers>TerminateHookAbandon"`
}

type xmlProcess struct{ ProcessName string }

// groupPage is page with Auto Scaling's limits.
func groupPage[T any](a *call, items []T, limit int) ([]T, string, error) {
	size, err := a.form.integer("MaxRecords", 50)
	if err != nil {
		return nil, "", err
	}
	if size < 1 || size > limit {
		return nil, "", validation("The number of records %d is not between 1 and %d.", size, limit)
	}
	return page(a, items, size, a.form.get("NextToken"))
}

func (a *call) describeGroup(g *group) xmlAutoScalingGroup {
	subnets, zones := a.subnetsOf(g), map[string]bool{}
	for _, s := range a.subnets {
		if slices.Contains(subnets, s.ID) {
			zones[s.Zone] = true
		}
	}
	x := xmlAutoScalingGroup{
		Name: g.Name, Min: g.Min, Max: max(g.Max, g.Desired), Desired: g.Desired, Cooldown: 300,
		HealthCheck: cmp.Or(g.HealthChecks, "EC2"), Grace: int(g.GracePeriod.Seconds()),
		ARN:     a.arn("autoscaling", a.opts.Region, "autoScalingGroup:"+shortID("uuid", g.Name)+":autoScalingGroupName/"+g.Name),
		Created: timestamp(a.now()), Zones: slices.Sorted(maps.Keys(zones)), Subnets: strings.Join(subnets, ","),
		Version: g.version, Maintenance: g.Maintenance, Abandoned: "terminate",
	}
	if g.Retains {
		x.Abandoned = "retain"
	}
	for _, m := range g.members {
		x.Members = append(x.Members, xmlMember{m.ID, m.Type, m.Zone, m.lifecycle, m.health, false, "", m.ImageID, m.version})
	}
	for _, k := range slices.Sorted(maps.Keys(g.Tags)) {
		x.Tags = append(x.Tags, xmlGroupTag{k, g.Tags[k], true, g.Name, "auto-scaling-group"})
	}
	for _, p := range slices.Sorted(maps.Keys(g.suspended)) {
		if g.suspended[p] {
			x.Suspended = append(x.Suspended, xmlProcess{p})
		}
	}
	return x
}

func describeAutoScalingGroups(a *call) (any, error) {
	wanted := a.form.list("AutoScalingGroupNames.member")
	var all []xmlAutoScalingGroup
	for _, name := range slices.Sorted(maps.Keys(a.groups)) {
		g := a.groups[name]
		accepted := len(wanted) == 0 || slices.Contains(wanted, name)
		for _, f := range a.form.filters("Filters.member", "Values.member") {
			var have []string
			if key, isTag := cutTag(f.name); isTag {
				if v, found := g.Tags[key]; found {
					have = []string{v}
				}
			} else if f.name == "tag-key" {
				have = slices.Collect(maps.Keys(g.Tags))
			} else if f.name == "tag-value" {
				have = slices.Collect(maps.Values(g.Tags))
			} else {
				return nil, validation("Filter type %s is not correct. Allowed filter types are: tag-key tag-value tag:<key>", f.name)
			}
			accepted = accepted && f.matches(have...)
		}
		if accepted {
			all = append(all, a.describeGroup(g))
		}
	}
	items, next, err := groupPage(a, all, 100)
	return struct {
		Groups    []xmlAutoScalingGroup `xml:"AutoScalingGroups>member"`
		NextToken string                `xml:",omitempty"`
	}{items, next}, err
}

// describeAutoScalingInstances reports health in upper case, unlike describeAutoScalingGroups. AWS does the same.
func describeAutoScalingInstances(a *call) (any, error) {
	wanted := a.form.list("InstanceIds.member")
	var all []xmlMember
	for _, name := range slices.Sorted(maps.Keys(a.groups)) {
		for _, m := range a.groups[name].members {
			if len(wanted) == 0 || slices.Contains(wanted, m.ID) {
				all = append(all, xmlMember{m.ID, m.Type, m.Zone, m.lifecycle, strings.ToUpper(m.health), false, name, m.ImageID, m.version})
			}
		}
	}
	items, next, err := groupPage(a, all, 50)
	return struct {
		Instances []xmlMember `xml:"AutoScalingInstances>member"`
		NextToken string      `xml:",omitempty"`
	}{items, next}, err
}

func setDesiredCapacity(a *call) (any, error) {
	n, err := a.form.integer("DesiredCapacity", 0)
	if err != nil {
		return nil, err
	}
	return struct{}{}, a.setDesired(a.form.get("AutoScalingGroupName"), n)
}
