package volumes

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/aws/awstest"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// volume is one of a region with the instance i-1.
type volume struct {
	id, cluster, instance, device string
	stuck                         bool // stays in the state "attaching"
	multi                         bool
	raced                         bool // another instance attaches it at the last moment
	late                          bool // EC2 does not show yet that it is attached
}

// region is EC2 and the node's systemd.
type region struct {
	mu       sync.Mutex
	volumes  []*volume
	names    string // device names that are in use
	denied   bool
	refuses  error // of the unit that makes disks ready
	requests int
	jobs     []string
}

// RoundTrip implements http.RoundTripper, for EC2.
func (r *region) RoundTrip(request *http.Request) (*http.Response, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	asked, err := io.ReadAll(request.Body)
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(asked))
	if err != nil {
		return nil, err
	}
	refuse := func(code, message string) (*http.Response, error) {
		return (&awstest.Answer{Code: http.StatusBadRequest, Body: fmt.Sprintf(
			"<Response><Errors><Error><Code>%s</Code><Message>%s</Message></Error></Errors></Response>", code, message)}).RoundTrip(request)
	}
	if r.denied {
		return refuse("UnauthorizedOperation", "You are not authorized to perform this operation.")
	}
	var body strings.Builder
	for _, v := range r.volumes {
		if form.Get("Action") == "AttachVolume" && v.id == form.Get("VolumeId") {
			if v.raced {
				v.instance = "i-2"
			}
			switch device := form.Get("Device"); {
			case v.instance != "":
				return refuse("VolumeInUse", v.id+" is already attached to an instance")
			case strings.Contains(r.names, device[len(device)-1:]):
				return refuse("InvalidParameterValue", fmt.Sprintf("Invalid value '%s' for unixDevice. Attachment point %[1]s is already in use", device))
			default:
				v.instance, v.device = form.Get("InstanceId"), device
			}
		}
		state, attachment := "available", ""
		if v.instance != "" && !v.late {
			state = "in-use"
			attachment = fmt.Sprintf("<item><instanceId>%s</instanceId><device>%s</device><status>%s</status></item>", v.instance, v.device,
				map[bool]string{true: "attaching", false: "attached"}[v.stuck])
		}
		fmt.Fprintf(&body, "<item><volumeId>%s</volumeId><status>%s</status><multiAttachEnabled>%t</multiAttachEnabled><attachmentSet>%s</attachmentSet>"+
			"<tagSet><item><key>rekindle:cluster</key><value>%s</value></item></tagSet></item>", v.id, state, v.multi, attachment, v.cluster)
	}
	return (&awstest.Answer{Code: http.StatusOK, Body: "<Response><volumeSet>" + body.String() + "</volumeSet></Response>"}).RoundTrip(request)
}

// disks are those that the instance's kernel has.
func (r *region) disks() (all []facts.Disk, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, v := range r.volumes {
		if v.instance == "i-1" && !v.stuck {
			all = append(all, facts.Disk{VolumeID: v.id, Path: "/dev/nvme1n1"})
		}
	}
	return all, nil
}

func (r *region) Reload(context.Context) error { return nil }
func (r *region) State(_ context.Context, name string) (apply.UnitState, error) {
	if slices.Contains(r.jobs, "start "+name) {
		file := map[bool]string{true: "enabled", false: "disabled"}[slices.Contains(r.jobs, "enable "+name)]
		return apply.UnitState{Load: "loaded", Active: "active", File: file}, nil
	}
	return apply.UnitState{Load: "not-found", Active: "inactive"}, nil
}
func (r *region) Do(_ context.Context, verb, name string) error {
	if r.refuses != nil {
		return r.refuses
	}
	r.jobs = append(r.jobs, verb+" "+name)
	return nil
}
func (r *region) Enable(_ context.Context, name string, on bool) (bool, error) {
	r.jobs = append(r.jobs, map[bool]string{true: "enable ", false: "disable "}[on]+name)
	return true, nil
}

func TestMount(t *testing.T) {
	const main = "/var/lib/etcd/main"
	for name, c := range map[string]*struct {
		region region
		after  func(*region) // what happens after a minute
		member bool
		data   bool // in the directory, from before
		want   string
		reason reasons.Reason
	}{
		"one is free": {region: region{volumes: []*volume{{id: "vol-2", cluster: "prod"}, {id: "vol-1", cluster: "prod"}}}, member: true, want: "vol-1 at /dev/sdf"},
		"one is attached": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod"}, {id: "vol-2", cluster: "prod", instance: "i-1", device: "/dev/xvdc"}}},
			member: true, want: "vol-2 at /dev/xvdc"},
		"another instance is faster": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod", raced: true}, {id: "vol-2", cluster: "prod"}}},
			member: true, want: "vol-2 at /dev/sdf"},
		"a device name is in use": {region: region{names: "f", volumes: []*volume{{id: "vol-1", cluster: "prod"}}}, member: true, want: "vol-1 at /dev/sdg"},
		"the old instance shuts down": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod", instance: "i-0"}}},
			after: func(r *region) { r.volumes[0].instance = "" }, member: true, want: "vol-1 at /dev/sdf"},
		"the old instance stays": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod", instance: "i-0"}}},
			member: true, want: "vol-1 is attached to i-0", reason: reasons.VolumeMissing},
		"it stays in attaching": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod", stuck: true}}},
			member: true, want: "vol-1 is attaching at /dev/sdf", reason: reasons.VolumeMissing},
		"it attaches late": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod", stuck: true}}},
			after: func(r *region) { r.volumes[0].stuck = false }, member: true, want: "vol-1 at /dev/sdf"},
		"EC2 shows it late": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod", late: true}, {id: "vol-2", cluster: "prod"}}},
			after: func(r *region) { r.volumes[0].late = false }, member: true, want: "vol-1 at /dev/sdf"},
		"another cluster's": {region: region{volumes: []*volume{{id: "vol-1", cluster: "test"}}},
			member: true, want: "cn-north-1a has no volume of cluster prod with the tag a=b", reason: reasons.VolumeMissing},
		"Multi-Attach": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod", multi: true}}},
			member: true, want: "Multi-Attach", reason: reasons.VolumeMissing},
		"denied": {region: region{denied: true}, member: true, want: "allow ec2:DescribeVolumes", reason: reasons.CredentialsMissing},
		"there is data on it": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod"}}, refuses: &host.JobError{Result: "failed", Cause: "there is gpt on it"}},
			member: true, want: "vol-1: failed: there is gpt on it", reason: reasons.VolumeUnusable},
		"no member":     {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod"}}}},
		"data is there": {region: region{volumes: []*volume{{id: "vol-1", cluster: "prod"}}}, member: true, data: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := &c.region
			clients := awstest.Clients(t, r)
			synctest.Test(t, func(t *testing.T) {
				b := node.New(t.TempDir(), "v1", r, slog.New(slog.DiscardHandler), false)
				b.Recorder = status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "v1", b.Logger)
				defer b.Recorder.Close()
				dir := filepath.Join(b.Host.Root(), main)
				if c.data {
					if err := os.MkdirAll(filepath.Join(dir, "data"), 0o700); err != nil {
						t.Fatal(err)
					}
				}
				n := &node.Node{Want: new(plan.Plan), Inputs: &node.Inputs{Clients: clients, Facts: facts.Facts{Instance: facts.Instance{ID: "i-1", Zone: "cn-north-1a"}},
					Config: config.Config{Cluster: "prod", Timeouts: config.Default().Timeouts, Volumes: config.Volumes{EBS: []config.EBSVolume{{Tag: "a=b", Path: main}}}}}}
				if c.member {
					n.Want.Etcd = []plan.Etcd{{}}
				}
				k := New(b)
				k.disks = r.disks
				if c.after != nil {
					time.AfterFunc(time.Minute, func() {
						r.mu.Lock()
						defer r.mu.Unlock()
						c.after(r)
					})
				}
				err := k.Mount(t.Context(), SettingsOf(n))
				if reason, _ := reasons.Explain(err); c.reason != "" {
					if reason != c.reason || !strings.Contains(err.Error(), c.want) || len(r.jobs) > 0 {
						t.Errorf("%s: %v, and %v", reason, err, r.jobs)
					}
					if _, err := os.Stat(filepath.Join(dir, "VOLUME-NOT-MOUNTED")); err != nil {
						t.Error(err)
					}
					return
				}
				if err != nil {
					t.Fatal(err)
				}
				if warned := len(b.Recorder.Snapshot().Warnings) == 1; warned != c.data {
					t.Errorf("%+v", b.Recorder.Snapshot().Warnings)
				}
				if c.want == "" {
					if r.requests > 0 || len(r.jobs) > 0 {
						t.Errorf("%d requests, %v", r.requests, r.jobs)
					}
					return
				}
				if all, err := r.disks(); len(all) != 1 {
					t.Errorf("%+v, %v", all, err)
				}
				id, device, _ := strings.Cut(c.want, " at ")
				service, err := b.Host.Read("/etc/systemd/system/rekindle-volume-var-lib-etcd-main.service")
				if want := "--id=" + id + " --device=" + device + " --file-system=ext4 " + main; err != nil || !strings.Contains(string(service), want) {
					t.Errorf("%s, %v, want %s", service, err, want)
				}
				want := "[start rekindle-volume-var-lib-etcd-main.service start var-lib-etcd-main.mount enable var-lib-etcd-main.mount]"
				if fmt.Sprint(r.jobs) != want {
					t.Errorf("%v", r.jobs)
				}
				before := r.requests
				if err := k.Mount(t.Context(), SettingsOf(n)); err != nil || r.requests != before || fmt.Sprint(r.jobs) != want {
					t.Errorf("again: %v, %d requests, %v", err, r.requests-before, r.jobs)
				}
			})
		})
	}
}

// An agent may end after it has mounted a volume and before it has enabled the unit. The next boot would start etcd without the volume.
func TestMountedButNotEnabled(t *testing.T) {
	const service, mount = "rekindle-volume-var-lib-etcd-main.service", "var-lib-etcd-main.mount"
	for name, c := range map[string]struct{ before, want []string }{
		"the agent's unit":    {before: []string{"start " + service, "start " + mount}, want: []string{"enable " + mount}},
		"the operator's unit": {before: []string{"start " + mount}},
	} {
		t.Run(name, func(t *testing.T) {
			r := &region{jobs: slices.Clone(c.before)}
			k := New(node.New(t.TempDir(), "v1", r, slog.New(slog.DiscardHandler), false))
			if _, err := k.mountEBS(t.Context(), Settings{}, config.EBSVolume{Path: "/var/lib/etcd/main"}); err != nil {
				t.Fatal(err)
			}
			if did := r.jobs[len(c.before):]; !slices.Equal(did, c.want) {
				t.Errorf("%q, want %q", did, c.want)
			}
		})
	}
}

// Container storage moves to the instance's own disk before anything runs, and never under pods.
func TestInstanceStore(t *testing.T) {
	own := []facts.Disk{{Path: "/dev/nvme1n1", Model: "Amazon EC2 NVMe Instance Storage"}}
	const store, dir = `var-lib-instance\x2dstore.mount`, "var-lib-containerd.mount"
	moves := []string{`start rekindle-volume-var-lib-instance\x2dstore.service`, "start " + store, "start " + dir, "enable " + store, "enable " + dir}
	for name, c := range map[string]struct {
		disks     []facts.Disk
		ephemeral string
		before    []string
		want      []string
	}{
		"NVMe":               {disks: own, want: moves},
		"Xen":                {disks: []facts.Disk{{Name: "xvdb", Path: "/dev/xvdb"}}, ephemeral: "sdb", want: moves},
		"containerd runs":    {disks: own, before: []string{"start containerd.service"}, want: append([]string{"stop containerd.service"}, moves...)},
		"pods run":           {disks: own, before: []string{"start kubepods.slice"}},
		"no disk (any more)": {want: []string{"disable " + dir, "disable " + store}},
		"mounted":            {disks: own, before: moves},
		"not enabled yet":    {disks: own, before: moves[:4], want: moves[4:]},
	} {
		t.Run(name, func(t *testing.T) {
			r := &region{jobs: slices.Clone(c.before)}
			k := New(node.New(t.TempDir(), "v1", r, slog.New(slog.DiscardHandler), false))
			k.disks = func() ([]facts.Disk, error) { return c.disks, nil }
			k.ephemeral = func(context.Context, Settings) (string, error) { return c.ephemeral, nil }
			n := &node.Node{Inputs: &node.Inputs{Config: config.Config{Volumes: config.Volumes{InstanceStore: []string{"/var/lib/containerd"}}}}}
			if err := k.instanceStore(t.Context(), SettingsOf(n)); err != nil {
				t.Fatal(err)
			}
			if did := r.jobs[len(c.before):]; !slices.Equal(did, c.want) {
				t.Errorf("%q, want %q", did, c.want)
			}
		})
	}
}

func TestAttachedVolume(t *testing.T) {
	n := &node.Node{Inputs: &node.Inputs{Config: *config.Default(), Facts: facts.Facts{Instance: facts.Instance{ID: "i-1"}}}}
	n.Config.Volumes.Attached = []config.AttachedVolume{{Device: "/dev/sdf", Path: "/var/lib/containerd"}}
	r := new(region)
	n.Clients = awstest.Clients(t, r)
	m := New(node.New(t.TempDir(), "v1", r, slog.New(slog.DiscardHandler), false))

	if reason, _ := reasons.Of(m.Mount(t.Context(), SettingsOf(n))); reason != reasons.VolumeMissing || len(r.jobs) > 0 {
		t.Fatalf("without the volume: got %s and the jobs %q, want VolumeMissing and none", reason, r.jobs)
	}

	r.volumes = []*volume{{id: "vol-1", instance: "i-1", device: "/dev/sdf"}}
	for range 2 {
		if err := m.Mount(t.Context(), SettingsOf(n)); err != nil {
			t.Fatal(err)
		}
	}
	unit, err := m.Host.Read(unitDir + "/rekindle-volume-var-lib-attached-sdf.service")
	if want := "--id=vol-1 --device=/dev/sdf --file-system=ext4 --dir=/var/lib/containerd "; !strings.Contains(string(unit), want) {
		t.Errorf("got %s, %v; want a unit with %s", unit, err, want)
	}
	if r.requests != 2 || !slices.Contains(r.jobs, "enable var-lib-containerd.mount") {
		t.Errorf("got %d requests and the jobs %q, want no request once the directory is mounted", r.requests, r.jobs)
	}
}
