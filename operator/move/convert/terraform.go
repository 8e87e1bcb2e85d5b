package convert

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"rekindle/internal/human"
)

// terraform holds the variables of terraform/variables.tf.
type terraform struct {
	Name        string            `json:"name"`
	ClusterName string            `json:"cluster_name"`
	AMI         string            `json:"ami_id"`
	VPC         string            `json:"vpc_id"`
	Subnets     []string          `json:"subnet_ids"`
	APIPort     int               `json:"api_port,omitempty"`
	APIClients  []string          `json:"api_cidr_blocks,omitempty"`
	OpenPorts   bool              `json:"open_all_ports_between_nodes,omitempty"`
	Boundary    string            `json:"permissions_boundary_arn,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"`
	Proxy       httpProxy         `json:"proxy,omitzero"`
	// Policies are by role and name.
	Policies map[string]map[string]string `json:"additional_policy_arns,omitempty"`
	Masters  group                        `json:"masters"`
	Pools    map[string]*group            `json:"pools"`
}

// group is the masters or a pool. Each has only some of the fields.
type group struct {
	Count          *int              `json:"count,omitempty"`
	Type           string            `json:"instance_type,omitempty"`
	Types          []string          `json:"instance_types,omitempty"`
	Spot           bool              `json:"spot,omitempty"`
	Min            *int              `json:"min_size,omitempty"`
	Max            *int              `json:"max_size,omitempty"`
	Volume         int               `json:"volume_size,omitempty"`
	Subnets        []string          `json:"subnet_ids,omitempty"`
	SecurityGroups []string          `json:"security_group_ids,omitempty"`
	TargetGroups   []string          `json:"target_group_arns,omitempty"`
	Labels         map[string]string `json:"labels,omitempty"`
	Taints         []taint           `json:"taints,omitempty"`

	PublicIP        *bool  `json:"public_ip,omitempty"`
	Monitoring      *bool  `json:"detailed_monitoring,omitempty"`
	Autoscaled      *bool  `json:"autoscaled,omitempty"`
	IOPS            *int   `json:"volume_iops,omitempty"`
	Throughput      *int   `json:"volume_throughput,omitempty"`
	VolumeKey       string `json:"volume_kms_key_arn,omitempty"`
	OnDemandBase    *int   `json:"on_demand_base,omitempty"`
	OnDemandPercent *int   `json:"on_demand_percent,omitempty"`
	SpotPrice       string `json:"spot_max_price,omitempty"`
	SpotStrategy    string `json:"spot_strategy,omitempty"`
	Rebalances      *bool  `json:"capacity_rebalance,omitempty"`

	VolumeType string   `json:"volume_type,omitempty"`
	Volumes    []volume `json:"volumes,omitempty"`
	Tenancy    string   `json:"tenancy,omitempty"`
	Lifetime   int      `json:"max_instance_lifetime,omitempty"`
	Profile    string   `json:"instance_profile,omitempty"`
	Refresh    *refresh `json:"refresh,omitempty"`
}

type volume struct {
	Device     string `json:"device"`
	Size       *int   `json:"size"`
	Type       string `json:"type,omitempty"`
	IOPS       *int   `json:"iops,omitempty"`
	Throughput *int   `json:"throughput,omitempty"`
	Key        string `json:"kms_key_arn,omitempty"`
	Path       string `json:"path,omitempty"`
	FileSystem string `json:"file_system,omitempty"`
}

type refresh struct {
	MinHealthy int `json:"min_healthy_percent"`
	MaxHealthy int `json:"max_healthy_percent"`
}

type httpProxy struct {
	URL     string   `json:"url"`
	NoProxy []string `json:"no_proxy,omitempty"`
}

type taint struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Effect string `json:"effect"`
}

func newTerraform() terraform {
	return terraform{Subnets: []string{}, Tags: map[string]string{}, Pools: map[string]*group{}, Policies: map[string]map[string]string{}}
}

func (t *terraform) render() ([]byte, error) {
	data, err := json.MarshalIndent(t, "", "  ")
	return append(data, '\n'), err
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// slug makes a name that the module accepts.
func slug(name string, limit int) string {
	name = notInName.ReplaceAllString(strings.ToLower(name), "-")
	return strings.Trim(name[:min(len(name), limit)], "-")
}

func (t *terraform) name(cluster string) {
	t.ClusterName, t.Name = cluster, slug(strings.TrimSuffix(cluster, ".k8s.local"), 26)
	if first, _, _ := strings.Cut(t.Name, "-"); first == "sg" || first == "internal" {
		t.Name = slug("k8s-"+t.Name, 26)
	}
}

// pool adds a pool, and returns it with its name.
func (t *terraform) pool(wanted string) (*group, string) {
	base := cmp.Or(slug(wanted, 28), "nodes")
	name := base
	for n := 2; t.Pools[name] != nil || name == "master"; n++ {
		name = fmt.Sprintf("%s-%d", base, n)
	}
	t.Pools[name] = &group{}
	return t.Pools[name], name
}

// variable claims a field for one of the module's variables.
func (c *converter) variable(f *field, name string) { c.carry(f, "Terraform: "+name) }

// textVariable, countVariable and listVariable read a field, and claim it if it fits.
func (c *converter) textVariable(f *field, name string, into *string) {
	if c.usable(f) && f.String() != "" {
		*into = f.text
		c.variable(f, name)
	}
}

func (c *converter) countVariable(f *field, name string) *int {
	n, ok := f.count()
	if !ok {
		c.usable(f)
		return nil
	}
	c.variable(f, name)
	return &n
}

func (c *converter) switchVariable(f *field, name string) *bool {
	if !f.isTrue() && !f.isFalse() {
		return nil
	}
	c.variable(f, name)
	return new(f.isTrue())
}

func (c *converter) listVariable(f *field, name string, into *[]string) {
	if c.usable(f) {
		*into = append(*into, slices.DeleteFunc(f.texts(), func(item string) bool { return slices.Contains(*into, item) })...)
		c.variable(f, name)
	}
}

// smallestVolume is what the module gives a node, and the least that it accepts for a master. It is in GiB.
const smallestVolume = 40

func (c *converter) volume(f *field, g *group, name string) {
	if size, ok := f.count(); ok && size < smallestVolume {
		c.person(f, fmt.Sprintf("%s.volume_size is %d, the module's default for a pool and its least for masters", name, smallestVolume))
	}
	if size := c.countVariable(f, name+".volume_size"); size != nil {
		g.Volume = max(g.Volume, *size, smallestVolume)
	}
}

// masterCount sets the smallest number of masters that the module accepts and that is at least n, up to five.
func (c *converter) masterCount(n int) {
	count := min(max(n, 1)|1, 5)
	c.terraform.Masters.Count = &count
	if count != n {
		c.todo("Terraform", fmt.Sprintf("masters.count is %d instead of %d, because the module runs 1, 3 or 5", count, n))
	}
}

var tagKey = regexp.MustCompile(`^[0-9A-Za-z_+=,.@:-]+$`)

func (c *converter) tags(f *field) {
	for _, tag := range f.entries() {
		if !tagKey.MatchString(tag.key) || strings.HasPrefix(tag.key, "rekindle:") {
			c.person(tag, "EC2 refuses this key on instances that read their tags from the metadata service: rename it in the variable tags")
		} else if c.usable(tag) {
			c.terraform.Tags[tag.key] = tag.String()
			c.variable(tag, "tags")
		}
	}
	c.usable(f)
}

func (c *converter) apiClients(f *field) {
	for _, item := range f.items() {
		if network, err := netip.ParsePrefix(item.String()); err == nil && network.Addr().Is4() {
			c.listVariable(item, "api_cidr_blocks", &c.terraform.APIClients)
		} else {
			c.person(item, "the module opens the API only to IPv4 networks: add a rule to the masters' security group if you need this one")
		}
	}
}

func (c *converter) labels(f *field, g *group, name string) {
	for _, label := range f.entries() {
		if len(validation.IsQualifiedName(label.key))+len(validation.IsValidLabelValue(label.String())) > 0 {
			c.person(label, "Kubernetes would refuse this label: correct it, and add it to "+name+".labels")
			continue
		}
		if g.Labels == nil {
			g.Labels = map[string]string{}
		}
		g.Labels[label.key] = label.String()
		c.variable(label, name+".labels")
	}
}

// taints reads a list of KEY=VALUE:EFFECT, or of mappings.
func (c *converter) taints(f *field, g *group, name string) {
	for _, item := range f.items() {
		t := taint{Key: item.get("key").String(), Value: item.get("value").String(), Effect: item.get("effect").String()}
		if item.kind == text {
			t.Key, t.Effect, _ = strings.Cut(item.text, ":")
			t.Key, t.Value, _ = strings.Cut(t.Key, "=")
		}

		known := slices.Contains([]string{"NoSchedule", "PreferNoSchedule", "NoExecute"}, t.Effect)
		if !known || len(validation.IsQualifiedName(t.Key)) > 0 {
			c.person(item, "it is not KEY=VALUE:EFFECT: correct it, and add it to "+name+".taints")
			continue
		}
		g.Taints = append(g.Taints, t)
		c.variable(item, name+".taints")
	}
}

var eniPods = at("node.eniPods")

// fitSizes lowers each minimum that is above its maximum. The module's default minimum is 1.
func (c *converter) fitSizes() {
	for _, name := range slices.Sorted(maps.Keys(c.terraform.Pools)) {
		if pool := c.terraform.Pools[name]; pool.Max != nil && *pool.Max < *cmp.Or(pool.Min, new(1)) {
			pool.Min = pool.Max
			c.todo("Terraform", "pools."+name+".min_size is lowered to its max_size: check both")
		}
	}
}

// nameUntyped lists the groups that would get the module's instance type.
func (c *converter) nameUntyped() {
	names := []string{human.When(c.terraform.Masters.Type == "", "masters")}
	for _, name := range slices.Sorted(maps.Keys(c.terraform.Pools)) {
		names = append(names, human.When(len(c.terraform.Pools[name].Types) == 0, "pools."+name))
	}
	if list := human.Join(", ", names...); list != "" {
		c.todo("Terraform", "set the instance types of "+list+": the input has none")
	}
}

// gravitonType matches the instance types with arm64: a1, and those with a g after the generation.
var gravitonType = regexp.MustCompile(`^(a1\.|[a-z]+[0-9]+g)`)

// nameGraviton says what nodes with arm64 need.
func (c *converter) nameGraviton() {
	types := []string{c.terraform.Masters.Type}
	for _, pool := range c.terraform.Pools {
		types = append(types, pool.Types...)
	}
	if slices.ContainsFunc(types, gravitonType.MatchString) {
		c.todo("AMI for arm64", "Graviton instances need `rekindle mirror --arch amd64,arm64`, and a second AMI as arm64_ami_id: "+
			"run `GOARCH=arm64 make build`, and the same command with ARCHITECTURE=arm64")
	}
}

// infrastructure names the variables that the input has not given. beside is set if the new nodes will run beside the old ones.
func (c *converter) infrastructure(beside bool) {
	t := &c.terraform
	if t.VPC == "" || len(t.Subnets) == 0 {
		c.todo("Terraform", "set vpc_id and subnet_ids: the input does not have their IDs")
	}
	c.fitSizes()
	c.nameUntyped()
	c.nameOwnDefaults()
	c.todo("AMI", fmt.Sprintf("new nodes have nothing of the old image, and no SSH key. After `rekindle publish`, build theirs: "+
		"packer/build.sh %s -var instance_profile=%s-minion -var subnet_id=SUBNET%s",
		cmp.Or(human.When(c.options.Store != "", human.ShellWords(c.options.Store)), "$STORE"), t.Name, human.When(c.valueAt(eniPods) == true, " -var eni_pods=true")))
	c.nameGraviton()
	if !beside {
		return
	}

	t.OpenPorts = true
	if port, ok := c.valueAt(securePort).(string); ok && port != "6443" {
		_, _ = fmt.Sscan(port, &t.APIPort) // the checks refuse any other text
	}
	c.todo("Terraform", "add the old masters' security group to security_group_ids of masters, and the old nodes' to that of each pool, so that "+
		"etcd, the API and the pod network reach across")
	c.todo("IAM", "pods that use their node's role, such as a CSI driver or the cloud controller, need their permissions in additional_policy_arns")
	c.imply(at("network.mode"), "none")
}
