// Package cloud is a fake AWS region: EC2, Auto Scaling, Elastic Load Balancing, STS, SSM Parameter Store, KMS, Route 53 and one
// instance metadata service per instance. It speaks the wire protocols, so the agent's real SDK clients talk to it, signatures included.
//
// A [Cloud] keeps its state in memory. [Cloud.Handler] is the region's API endpoint, and [Cloud.IMDS] stands in for one instance's
// 169.254.169.254. [Cloud.Subscribe] tells a lab which instances to run as processes, [Cloud.Faults] injects faults, and [Cloud.Requests]
// lists each request and its caller. [Delays] makes EC2 take its time, and [Cloud.Impair] breaks an instance.
//
// S3 is not here: the tests use versitygw.
//
// To add an operation: write a func(*call) (any, error) in the service's file that returns a struct with the XML or JSON wire names,
// register it in that file's table, and test it with the real SDK client. Operations run one at a time, and the state stays locked until
// the reply is encoded. Errors are *Error values with AWS's error code; protocol.go encodes them.
//
// To add a fault: add an [Effect] in faults.go and apply it in gate (connection, status), page (listings) or where the
// state is read (delayOf).
package cloud

import (
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"rekindle/test/fake/faults"
)

// Options configures a Cloud. Region is required: there is no fallback to AWS's default region or partition.
type Options struct {
	Region    string
	Partition string // default: the partition that the region's name belongs to
	AccountID string // default 123456789012

	// Subnets in which instances are placed. Default: one /20 of 10.20.0.0/16 in each of three zones. A lab that
	// runs nodes on loopback addresses gives a prefix of 127.0.0.0/8.
	Subnets []Subnet
	VPCCIDR netip.Prefix // default 10.20.0.0/16

	// NodesGroup names the security group that all instances are in. Default "default".
	NodesGroup string

	// Route53 makes Route 53 reachable. If false, its connections are reset. To get 403 responses instead, set it and add Fault{Service:
	// "route53", Do: Deny}.
	Route53 bool
	// ChangeDelay is how long a Route 53 change stays PENDING.
	ChangeDelay time.Duration
	// Delays says how long EC2 and Auto Scaling take. Default: no time.
	Delays Delays
	// ForgetAfter is how long a terminated instance is still described. Default one hour.
	ForgetAfter time.Duration
	// CredentialTTL is the lifetime of role credentials from IMDS. Default six hours; they rotate ten minutes early.
	CredentialTTL time.Duration

	// Clock is the cloud's time source. Default time.Now. Setting it disables the signature age check, because clients sign with their own
	// clock.
	Clock  func() time.Time
	Logger *slog.Logger // default: discard
	Seed   uint64       // seeds IDs, addresses and probabilistic faults
}

// Cloud is one region of one account. Its methods may be called at any time from any goroutine, hooks included.
type Cloud struct {
	opts      Options
	partition partition
	now       func() time.Time
	log       *slog.Logger
	checkTime bool
	faults    *Faults
	requests  recorder
	events    dispatcher

	mu          sync.Mutex // guards the fields below and the mutable fields of Instance
	rand        *rand.Rand
	instances   map[string]*Instance
	order       []string // instance ids in launch order
	subnets     []Subnet
	zones       []string
	tags        map[string]map[string]string // resource id -> tags
	volumes     map[string]*Volume
	addresses   map[string]*Address
	enis        map[string]*Interface   // excludes primary interfaces
	secondary   map[string][]netip.Addr // by interface
	groups      map[string]*group
	launchFirst bool                      // the account setting launchBeforeTerminate
	firewall    map[string]*securityGroup // by id
	params      map[string]*parameter
	dns         map[string]*hostedZone
	changes     map[string]time.Time
	keys        map[string]*principal      // by access key id
	rights      map[string][]string        // role -> allowed actions, for limited roles
	trusts      map[string][]string        // role -> roles that can assume it
	balancers   map[string]*balancer       // by name
	kms         map[string]*Key            // by id
	aliases     map[string]*Key            // by alias/NAME
	templates   map[string]*launchTemplate // by name
	images      map[string]time.Time       // when each AMI was made
	policies    map[string][]statement     // by role
	denials     map[string]bool
	elb         elbv2
	admin       Credentials
}

// New returns an empty region. It panics if Options.Region is empty, so no test runs in the wrong region by accident.
func New(o Options) *Cloud {
	if o.Region == "" {
		panic("cloud.New: Options.Region is required")
	}
	if o.Partition == "" {
		o.Partition = partitionOf(o.Region)
	}
	p, ok := partitions[o.Partition]
	if !ok {
		panic("cloud.New: unknown partition " + o.Partition)
	}
	c := &Cloud{
		partition: p,
		now:       o.Clock,
		log:       o.Logger,
		checkTime: o.Clock == nil,
		faults:    faults.New[Fault](o.Seed, 2),
		rand:      rand.New(rand.NewPCG(o.Seed, 1)),
		instances: map[string]*Instance{},
		tags:      map[string]map[string]string{},
		volumes:   map[string]*Volume{},
		addresses: map[string]*Address{},
		enis:      map[string]*Interface{},
		secondary: map[string][]netip.Addr{},
		groups:    map[string]*group{},
		firewall:  map[string]*securityGroup{},
		balancers: map[string]*balancer{},
		params:    map[string]*parameter{},
		dns:       map[string]*hostedZone{},
		changes:   map[string]time.Time{},
		keys:      map[string]*principal{},
		rights:    map[string][]string{},
		kms:       map[string]*Key{},
		aliases:   map[string]*Key{},
		templates: map[string]*launchTemplate{},
		images:    map[string]time.Time{},
		policies:  map[string][]statement{},
		denials:   map[string]bool{},
		elb:       elbv2{tags: map[string]map[string]string{}, attributes: map[string]map[string]string{}},
	}
	if c.now == nil {
		c.now = time.Now
	}
	if c.log == nil {
		c.log = slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	if o.AccountID == "" {
		o.AccountID = "123456789012"
	}
	if o.ForgetAfter == 0 {
		o.ForgetAfter = time.Hour
	}
	if o.CredentialTTL == 0 {
		o.CredentialTTL = 6 * time.Hour
	}
	if !o.VPCCIDR.IsValid() {
		o.VPCCIDR = netip.MustParsePrefix("10.20.0.0/16")
	}
	if o.NodesGroup == "" {
		o.NodesGroup = "default"
	}
	c.opts = o
	c.layNetwork()
	c.layFirewall()
	c.admin = c.newKey("AKIA", &principal{arn: c.arn("iam", "", "user/admin"), userID: "AIDAADMIN", account: c.opts.AccountID}, time.Time{})
	return c
}

// Region is the region's name, such as cn-north-1.
func (c *Cloud) Region() string { return c.opts.Region }

// Partition is aws, aws-cn or aws-us-gov.
func (c *Cloud) Partition() string { return c.opts.Partition }

// AccountID has twelve digits.
func (c *Cloud) AccountID() string { return c.opts.AccountID }

// Faults returns the fault injector. Faults can be changed while clients are connected.
func (c *Cloud) Faults() *Faults { return c.faults }

func (c *Cloud) arn(service, region, resource string) string {
	return fmt.Sprintf("arn:%s:%s:%s:%s:%s", c.opts.Partition, service, region, c.opts.AccountID, resource)
}

// id makes an identifier such as i-0123456789abcdef0.
func (c *Cloud) id(prefix string) string {
	return fmt.Sprintf("%s-0%016x", prefix, c.rand.Uint64())
}

// tick applies time-based transitions: shutdowns finish, lifecycle actions time out, and groups replace missing instances. Readers of the
// state call it first, so no goroutine is needed and the test's clock controls timing.
func (c *Cloud) tick() {
	c.ageInstances()
	c.reconcileGroups()
}

// Tick applies time-based transitions, such as lifecycle hook timeouts. A lab calls it to make progress while no requests arrive.
func (c *Cloud) Tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tick()
}
