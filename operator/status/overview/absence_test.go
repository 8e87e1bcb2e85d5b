package overview

import (
	"errors"
	"strings"
	"testing"
	"time"

	scaling "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/operator/etcd/admin"
)

// pulse returns the bulletin of a ready master of this release.
func pulse(instance string, age time.Duration) Posted {
	p := posted(instance, "master", status.StateReady, age)
	p.Written, p.NodeCounts = p.At, new(bulletin.NodeCounts)
	return p
}

// hung returns the records of a cluster whose only master, i-a, has been silent for so long.
func hung(age time.Duration) Records {
	r := healthy()
	r.Etcd[0].Record.Members = []etcd.Member{{Instance: "i-a"}}
	r.Servers = map[string]Posted{"i-a": pulse("i-a", age)}
	r.Machines["i-a"] = Machine{State: aws.Running, Group: "masters"}
	r.Health = &config.Health{Mode: config.HealthRepair, ReplaceAfter: 15 * time.Minute}
	return r
}

func (r *Records) addMaster(instance string, age time.Duration) {
	r.Servers[instance] = pulse(instance, age)
	r.Etcd[0].Record.Members = append(r.Etcd[0].Record.Members, etcd.Member{Instance: instance})
}

func (r *Records) addCutOffMinion() {
	p := posted("i-m", "minion", status.StateDegraded, 0)
	p.Status.Reason, p.Status.Hint = reasons.APIServerSilent, "check the security group"
	r.Troubles = append(r.Troubles, p)
}

func (r *Records) shutDown(instance string, ago time.Duration) {
	r.Machines[instance] = Machine{State: aws.ShuttingDown, Since: now.Add(-ago)}
}

func (r *Records) endMinion(ago time.Duration) {
	const id = "i-0123456789abcdef0"
	r.Servers["i-a"].Status.Warnings = []status.Warning{{Reason: reasons.InstanceCondemned, Message: id + " was condemned and silent"}}
	r.Machines[id] = Machine{State: aws.ShuttingDown, Since: now.Add(-ago), dnsName: "ip-10-0-0-1.ec2.internal"}
}

func (r *Records) condemn() {
	r.Groups = []GroupRecords{{
		AutoScalingGroup: scaling.AutoScalingGroup{AutoScalingGroupName: new("masters"), Instances: []scaling.Instance{
			{InstanceId: new("i-a"), LifecycleState: "Terminating:Wait"}, {InstanceId: new("i-new"), LifecycleState: "Pending:Wait"},
		}},
		Hook: &scaling.LifecycleHook{LifecycleHookName: new("end"), HeartbeatTimeout: new(int32(180))},
	}}
}

func TestAbsentMasters(t *testing.T) {
	for name, c := range map[string]struct {
		silent       time.Duration
		change       func(*Records)
		want         State
		shows, hides string
	}{
		"one write is late": {silent: 45 * time.Second, want: Healthy, hides: "absent"},
		"it hangs": {silent: 55 * time.Second, want: Down, hides: "aws ec2",
			shows: "its watchdog resets it, which loses no write, in at most 3 min 05 s"},
		"the watchdog has not helped": {silent: 5 * time.Minute, want: Down, shows: "aws ec2 reboot-instances --instance-ids i-a"},
		"its user-data has another mode": {silent: 5 * time.Minute, want: Down, shows: "it powers off",
			change: func(r *Records) { r.Servers["i-a"].Status.Healing = &status.Healing{Mode: config.HealthReplace} }},
		"its agent is unsupported, and posts rarely": {silent: 5 * time.Minute, want: Healthy,
			change: func(r *Records) { r.Servers["i-a"] = posted("i-a", "master", status.StateReady, 5*time.Minute) }},
		"this machine's clock is ahead": {silent: 5 * time.Minute, want: Healthy, shows: "clock is 5 min 00 s off",
			change: func(r *Records) { r.ClockAhead = -5 * time.Minute }},
		"this machine's clock is behind": {silent: 0, want: Down, change: func(r *Records) { r.ClockAhead = time.Minute }},
		"the read was slow": {silent: time.Minute, want: Healthy,
			change: func(r *Records) { r.Listed = now.Add(-25 * time.Second) }},
		"deltas still arrive": {silent: time.Minute, want: Degraded, shows: "writes still reach the store",
			change: func(r *Records) { r.Etcd[0].Reach = &admin.Reach{Deltas: 1, Until: now} }},
		"it hung just before its next report": {silent: time.Minute, want: Down,
			change: func(r *Records) { r.Etcd[0].Reach = &admin.Reach{Deltas: 1, Until: now.Add(-40 * time.Second)} }},
		"its predecessor is long replaced": {silent: time.Minute, want: Down, hides: "i-old", change: func(r *Records) {
			r.Servers["i-old"] = posted("i-old", "master", status.StateReady, time.Hour)
			r.Machines["i-old"] = Machine{State: aws.Terminated}
		}},
		"deltas have ended too": {silent: 70 * time.Second, want: Down,
			change: func(r *Records) { r.Etcd[0].Reach = &admin.Reach{Deltas: 1, Until: now.Add(-55 * time.Second)} }},
		"all fell silent together": {silent: 2 * time.Minute, want: Degraded, shows: "cannot reach the store",
			change: func(r *Records) { r.addMaster("i-b", 130*time.Second) }},
		"all stay silent": {silent: 7 * time.Minute, want: Down, change: func(r *Records) { r.addMaster("i-b", 7*time.Minute) }},
		"all fell silent, and a minion misses them": {silent: 2 * time.Minute, want: Down, shows: "1 node confirms",
			change: func(r *Records) { r.addMaster("i-b", 130*time.Second); r.addCutOffMinion() }},
		"minions are not counted as the problem": {silent: time.Minute, want: Down, hides: "reports trouble",
			change: (*Records).addCutOffMinion},
		"minions get no wrong advice": {silent: time.Minute, want: Down, hides: "security group",
			change: (*Records).addCutOffMinion},
		"its counts are out of date": {silent: time.Minute, want: Down, shows: "that master no longer reports", hides: "not ready: run",
			change: func(r *Records) {
				r.setNodeCounts("i-a", bulletin.NodeCounts{Groups: []bulletin.Group{{State: bulletin.NotReady, Count: 1}}})
			}},
		"another master judges it": {silent: 5 * time.Minute, want: Degraded, shows: "health.replaceAfter, in at most 10 min 00 s",
			change: func(r *Records) { r.addMaster("i-b", 0); r.Health.Mode = config.HealthReplace }},
		"it is condemned": {silent: time.Minute, want: Down, hides: "aws ec2", change: (*Records).condemn,
			shows: "terminates it within about a minute of silence. Otherwise the hook end holds it for up to 180 s"},
		"it is in Standby": {silent: time.Minute, want: Down, shows: "nothing replaces it, because it is in Standby",
			change: func(r *Records) { r.condemn(); r.Groups[0].Instances[0].LifecycleState = "Standby" }},
		"nobody ends it": {silent: 4 * time.Minute, want: Down, shows: "aws ec2 terminate-instances", change: (*Records).condemn},
		"EC2 does not find it": {silent: time.Minute, want: Down, shows: "another account", hides: "is terminated",
			change: func(r *Records) { r.Machines["i-a"] = Machine{State: aws.NotFound} }},
		"EC2 has forgotten it and its tags": {silent: time.Hour, want: Down, shows: "its group wants no instances",
			change: func(r *Records) {
				r.Machines["i-a"], r.Servers["i-a"].Status.Identity.Zone = Machine{State: aws.NotFound}, "a"
				for _, zone := range []string{"a", "b"} {
					r.Groups = append(r.Groups, GroupRecords{AutoScalingGroup: scaling.AutoScalingGroup{
						AvailabilityZones: []string{zone}, Tags: []scaling.TagDescription{{Key: new(roleTag), Value: new("master")}},
					}})
				}
			}},
		"it shuts down": {silent: time.Hour, want: Down, shows: "in at most 5 min 00 s", hides: "etcd recover",
			change: func(r *Records) { r.shutDown("i-a", time.Minute) }},
		"it shuts down, and still reports": {want: Down, hides: "etcd recover", change: func(r *Records) { r.shutDown("i-a", time.Hour) }},
		"EC2 does not say since when": {silent: time.Minute, want: Down, shows: "if it is still shutting down 6 minutes after",
			change: func(r *Records) { r.Machines["i-a"] = Machine{State: aws.ShuttingDown} }},
		"EC2 cannot end two": {silent: time.Hour, want: Down,
			shows: "rekindle etcd recover --shutting-down i-a,i-b --store s3://b/prod --region 'a b' --yes\n",
			change: func(r *Records) {
				r.addMaster("i-b", time.Hour)
				r.shutDown("i-a", time.Hour)
				r.shutDown("i-b", time.Minute)
				r.Flags = []string{"--region", "a b"}
			}},
		"it is already marked as lost": {silent: time.Hour, want: Down, hides: "etcd recover",
			change: func(r *Records) { r.shutDown("i-a", time.Hour); r.Etcd[0].Record.Members[0].Lost = etcd.ByOperator }},
		"only the successor may ask EC2": {silent: time.Hour, want: Down,
			shows: "run this on i-new\n                  sudo go on without i-a",
			change: func(r *Records) {
				next := pulse("i-new", 0)
				next.API, next.Status.State = peer.Starting, status.StateBooting
				next.Status.Etcd = []status.Etcd{{Cluster: "main", Verdict: "wait", Hint: "run", Command: "sudo go on without i-a"}}
				r.Servers["i-new"], r.Machines, r.NoEC2 = next, nil, errors.New("denied")
			}},
		"a minion shuts down": {want: Degraded, shows: "in at most 5 min 00 s", hides: "kubectl taint",
			change: func(r *Records) { r.endMinion(time.Minute) }},
		"EC2 cannot end a minion": {want: Degraded, shows: "kubectl taint node i-0123456789abcdef0 node.kubernetes.io/out-of-service=",
			change: func(r *Records) { r.endMinion(time.Hour) }},
		"its Node has a DNS name": {want: Degraded, shows: "kubectl taint node ip-10-0-0-1.ec2.internal ",
			change: func(r *Records) { r.endMinion(time.Hour); r.NodeName = "private-dns-name" }},
		"a minion is silent": {want: Degraded,
			shows: "i-0123456789abcdef0 is silent\n                EC2: running; failed status checks: system",
			change: func(r *Records) {
				r.Servers["i-a"].Status.Warnings = []status.Warning{
					{Reason: reasons.InstanceSilent, Message: "i-0123456789abcdef0 is silent"},
				}
				r.Machines["i-0123456789abcdef0"] = Machine{State: aws.Running, Failed: []string{"system"}}
			}},
	} {
		r := hung(c.silent)
		if c.change != nil {
			c.change(&r)
		}
		o := r.Summarise(now)
		var screen strings.Builder
		o.Print(&screen)
		text := screen.String()
		unwanted := c.hides != "" && strings.Contains(text, c.hides)
		if o.State != c.want || !strings.Contains(text, c.shows) || unwanted {
			t.Errorf("%s: got\n%s\nwant %s, with %q and without %q", name, text, c.want, c.shows, c.hides)
		}
	}
}
