// Package region simulates an AWS region whose instances are nspawn machines. An instance launched by an Auto Scaling group boots with its
// own systemd and VPC address, and loses power when terminated. The package needs root and a network namespace created by the caller
// (vpc.Isolate).
package region

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
	"rekindle/test/fake/vpc"
	"rekindle/test/lab/groups"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/nspawn"
	"rekindle/test/tools/rights"
)

// The region's addresses. ImageYAML must match them.
var (
	cidr  = netip.MustParsePrefix("10.61.0.0/16")
	cidr6 = netip.MustParsePrefix("2001:db8:0:6100::/56")
	// S3Address is the store's address. Cut the link to it to cut an instance off from S3.
	S3Address = netip.MustParseAddr("10.61.0.2")
	// RegistryBackend gets the requests for Registry, without TLS.
	RegistryBackend = netip.MustParseAddrPort("10.61.0.3:5000")
	// SpareAddress is an address of this process whose port 443 is free. AWS reserves it, so no instance has it.
	SpareAddress = netip.MustParseAddr("10.61.16.1")
)

const (
	apiPort = "4566"
	s3Port  = "7070"
	bucket  = "rekindle-fleet"

	replicaSuffix = "-replica"

	// Store is the URL of the cluster's store.
	Store = "s3://" + bucket
	// ReplicaStore is the URL of the store in the second region.
	ReplicaStore = Store + replicaSuffix
	// PlainAPI is what API returns.
	PlainAPI = "http://10.61.0.1:" + apiPort
	// Cluster is the cluster name in the instances' tags.
	Cluster = "demo"
)

// ImageYAML is the part of the image's configuration that points at this region. A real AMI in a real region needs none of it.
const ImageYAML = `aws:
  endpoints:
    ec2: https://10.61.0.1
    autoscaling: https://10.61.0.1
    sts: https://10.61.0.1
    ssm: https://10.61.0.1
    kms: https://10.61.0.1
    route53: https://10.61.0.1
    s3: https://10.61.0.2
  pathStyle: true
`

// Options configures a region. Dir, Image, Assets and Binary are required.
type Options struct {
	Dir    string // absolute directory for the store and the machines' disks
	Image  string // image tree; a:b layers a over b
	Assets string // the directory that is published
	Binary string // the agent that publishes it
	// Prepare adjusts a machine's options before it boots.
	Prepare func(*nspawn.Options) error
	// Prefixes is how many prefixes of 16 addresses the launch template gives each instance for its pods.
	Prefixes int
	// Cards makes the network interfaces and addresses that an instance gets from EC2 real.
	Cards bool
	// Dual also gives instances an IPv6 address, and an IPv6 prefix if they have IPv4 prefixes.
	Dual bool
	// Groups says how the groups differ from the Terraform module's, and how slow EC2 is.
	Groups groups.Settings
	// Route53 makes Route 53 reachable.
	Route53 bool
	// Replica makes this the second region. Its store is ReplicaStore and starts empty.
	Replica bool
	// Unpublished leaves the store empty.
	Unpublished bool
	// Force publishes despite the mistakes that the command finds, to see what nodes do with them.
	Force bool
	// UserData is more YAML for the user-data of the groups that are made from now on.
	UserData string
	// Name is the cluster's, if it is not Cluster.
	Name string
	// NodeProfile is the minions' instance profile, if it is not the lab's.
	NodeProfile string
	// APIPort, OpenPorts and AllPortsOpen change the security groups, as the module's variables do. OpenPorts are like tcp/9100.
	APIPort      int
	OpenPorts    []string
	AllPortsOpen bool
}

// Region is a running region. It is safe for concurrent use.
type Region struct {
	Options
	Cloud *cloud.Cloud
	S3    *s3.Server
	Net   *vpc.VPC
	// Published is how long the first publication took.
	Published time.Duration

	audit rights.Audit
	api   *cloud.Server
	trust string // CA certificate of the endpoints
	stop  context.CancelFunc
	ticks sync.WaitGroup
	roles sync.Map // of the instances, by address

	mu       sync.Mutex
	machines map[string]*Machine // not yet terminated
	disks    map[string]*disk    // by volume ID
	errs     []error             // from creating and removing machines
}

// opened counts the regions of this process.
var opened atomic.Uint64

// Open makes a region without instances, and a store with the assets.
func Open(ctx context.Context, o Options) (*Region, error) {
	net, err := vpc.New(cidr, S3Address, RegistryBackend.Addr(), SpareAddress)
	if err == nil && o.Dual {
		err = net.Dual(cidr6)
	}
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	o.Name, o.NodeProfile = cmp.Or(o.Name, Cluster), cmp.Or(o.NodeProfile, lab.NodeProfile)
	r := &Region{Options: o, Net: net, stop: stop, machines: map[string]*Machine{}, disks: map[string]*disk{}}
	net.Guard(r.securityGroups())
	// A distinct seed gives each region in a process its own instance IDs, so leftovers of one do not collide with the next.
	r.Cloud = cloud.New(cloud.Options{
		Region: o.name(), VPCCIDR: cidr, Subnets: o.subnets(), Route53: o.Route53, Seed: opened.Add(1) - 1, Delays: o.Groups.CloudDelays(),
		NodesGroup: o.Name + "-nodes",
	})
	r.Cloud.Subscribe(cloud.Subscriber{
		OnLaunch: r.launched, OnTerminate: r.terminated, OnStop: r.power((*Machine).halt), OnStart: r.power(r.start), OnAttach: r.attached,
		OnDetach: r.detached, OnCards: r.cardsChanged,
	})
	if r.api, err = r.Cloud.ServeAPI(ctx, strings.TrimPrefix(r.API(), "http://")); err != nil {
		return nil, err
	}
	r.S3, err = s3.Start(ctx, s3.Options{
		Dir: filepath.Join(o.Dir, "s3"), Address: S3Address.String() + ":" + s3Port, Region: r.Cloud.Region(), Identify: r.identify,
		Domain: "s3." + r.Domain(),
	})
	if err != nil {
		return nil, err
	}
	r.trust, err = secure(ctx, r.hosts(), map[string]string{
		RegistryBackend.Addr().String(): RegistryBackend.String(),
		net.Gateway().String():          r.api.Addr.String(), S3Address.String(): strings.TrimPrefix(r.S3.URL(), "http://"),
	})
	if err != nil {
		return nil, err
	}
	r.ticks.Go(func() {
		for ctx.Err() == nil {
			r.Cloud.Tick() // lets groups notice lost instances
			select {
			case <-ctx.Done():
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	return r, r.publish(ctx)
}

// subnets returns one subnet in each of three zones.
func (o Options) subnets() (all []cloud.Subnet) {
	for i, zone := range []string{"a", "b", "c"} {
		s := cloud.Subnet{Zone: o.name() + zone, CIDR: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 61, byte(16 * i), 0}), 20)}
		if o.Dual {
			of := cidr6.Addr().As16()
			of[7] = byte(16 * i)
			s.CIDR6 = netip.PrefixFrom(netip.AddrFrom16(of), 64)
		}
		all = append(all, s)
	}
	return all
}

func (r *Region) arn(service, resource string) string {
	return fmt.Sprintf("arn:%s:%s::%s:%s", r.Cloud.Partition(), service, r.Cloud.AccountID(), resource)
}

// identify resolves an access key for S3, to the administrator or a role session.
func (r *Region) identify(key string) (s3.Identity, bool) {
	if admin := r.Cloud.AdminCredentials(); key == admin.AccessKeyID {
		return s3.Identity{SecretKey: admin.SecretAccessKey, ARN: r.arn("iam", "user/admin"), Admin: true}, true
	}
	if session, ok := r.Cloud.Session(key); ok {
		c := session.Credentials
		return s3.Identity{SecretKey: c.SecretAccessKey, Token: c.SessionToken, Expires: c.Expiration, ARN: session.ARN,
			RoleARN: r.arn("iam", "role/"+session.Role)}, true
	}
	return s3.Identity{}, false
}

// publish creates the bucket, grants both instance profiles what `rekindle iam` prints, and publishes the assets.
func (r *Region) publish(ctx context.Context) error {
	err := lab.CreateStore(ctx, r.Cloud, r.S3, r.Store(), r.NodeProfile)
	if err != nil || r.Replica || r.Unpublished {
		r.audit.Published(r.Assets)
		return err
	}
	return r.Publish(ctx)
}

// Publish publishes the current contents of the assets directory.
func (r *Region) Publish(ctx context.Context, flags ...string) error {
	r.audit.Published(r.Assets)
	start := time.Now()
	args := append([]string{"publish", r.Assets, r.Store(), fmt.Sprint("--force=", r.Force)}, flags...)
	if _, err := r.Command(ctx, args...); err != nil {
		return err
	}
	r.Published = cmp.Or(r.Published, time.Since(start))
	return nil
}

// Command runs rekindle as an administrator of the region's S3, and returns what it printed.
func (r *Region) Command(ctx context.Context, args ...string) (string, error) {
	admin := r.Cloud.AdminCredentials()
	cmd := exec.CommandContext(ctx, r.Binary, append(args, "--region", r.Cloud.Region(), "--endpoint", r.S3.URL(), "--path-style")...)
	cmd.Env = []string{"AWS_ACCESS_KEY_ID=" + admin.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + admin.SecretAccessKey, "AWS_EC2_METADATA_DISABLED=true"}
	cmd.Env = append(cmd.Env, "AWS_ENDPOINT_URL_EC2="+r.API(), "AWS_ENDPOINT_URL_KMS="+r.API(), "AWS_ENDPOINT_URL_AUTO_SCALING="+r.API())
	cmd.Env = append(cmd.Env, "PATH="+os.Getenv("PATH")) // for helm and kubectl
	out, err := cmd.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("rekindle %s: %w\n%s", args[0], err, out)
	}
	return string(out), nil
}

// Store returns the URL of this region's store.
func (r *Region) Store() string { return "s3://" + r.bucket() }

// Reboot shuts a machine down in order and boots it again, in the background. EC2 says `running` throughout.
func (r *Region) Reboot(id string) {
	r.power(func(m *Machine) {
		m.halt()
		r.start(m)
	})(r.Cloud.Instance(id))
}

// API returns the plain HTTP endpoint of all services except S3.
func (r *Region) API() string { return "http://" + r.Net.Gateway().String() + ":" + apiPort }

// Machines returns the existing machines in launch order.
func (r *Region) Machines() []*Machine {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []*Machine
	for _, i := range r.Cloud.Instances() {
		if m := r.machines[i.ID]; m != nil {
			all = append(all, m)
		}
	}
	return all
}

// Err returns the errors from creating and removing machines.
func (r *Region) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.errs...)
}

// Group creates an Auto Scaling group named after the role, with the hooks and health checks of Options.Groups.
func (r *Region) Group(role, profile string, desired int) error {
	six := 0
	if r.Dual {
		six = min(r.Prefixes, 1)
	}
	return r.Groups.Create(r.Cloud, cloud.GroupSpec{
		Name: role, Desired: desired,
		Tags: map[string]string{"rekindle:role": role, "rekindle:cluster": r.Name, "KubernetesCluster": r.Name},
		Template: cloud.InstanceSpec{
			Type: "m5.large", Role: profile, UserData: []byte("store: s3://" + r.bucket() + "\n" + r.UserData), Metadata: cloud.MetadataOptions{Tags: true},
			IPv4Prefixes: r.Prefixes, IPv6Prefixes: six,
		},
	})
}

// withoutAgent is the tag of an instance whose agent never starts.
const withoutAgent = "without-agent"

// LaunchWithoutAgent launches an instance for another tool, outside any group. It has the image's programs and container images.
func (r *Region) LaunchWithoutAgent() (*Machine, error) {
	i, err := r.Cloud.Launch(cloud.InstanceSpec{Tags: map[string]string{withoutAgent: "true", "KubernetesCluster": r.Name}, IPv4Prefixes: r.Prefixes})
	if err != nil {
		return nil, err
	}

	r.Cloud.Settle()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.machines[i.ID], errors.Join(r.errs...)
}

// Close ends everything. It fails if an agent made a request that its IAM policy would not allow.
func (r *Region) Close() error {
	r.stop()
	r.ticks.Wait()
	r.Cloud.Settle()
	r.mu.Lock()
	defer r.mu.Unlock()
	errs := r.errs
	for _, m := range r.machines {
		errs = append(errs, m.end())
	}
	for _, d := range r.disks {
		errs = append(errs, d.loop.Close())
	}
	errs = append(errs, r.audit.Check(r.Cloud, r.S3.Requests(), nil))
	return errors.Join(append(errs, r.S3.Close(), r.api.Close(), r.Net.Close())...)
}
