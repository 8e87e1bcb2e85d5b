package iam

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/operator/directory/offline"
	"rekindle/roles"
)

// Node has everything that a node's permissions depend on.
type Node struct {
	Partition string // aws, aws-cn or aws-us-gov
	Config    config.Config
	Role      roles.Role
	Plan      *plan.Plan
	// Untagged is set if the instance metadata has no tags, so the agent queries EC2 and Auto Scaling.
	Untagged bool
}

// PlanNode plans a node from its configuration files. The caller sets Partition and Untagged.
func PlanNode(files offline.Files) (Node, error) {
	cfg, in, err := files.Input()
	if err != nil {
		return Node{}, err
	}
	want, err := plan.Make(in)
	return Node{Config: *cfg, Role: in.Role, Plan: want}, err
}

// Policy returns the policy of the node's role.
func (n Node) Policy() Policy {
	p := Policy{Version: "2012-10-17", Statement: []Statement{}}
	_, serves := node.OwnServer(n.Plan)
	signs := slices.ContainsFunc(n.Plan.Authorities, func(a plan.Authority) bool { return a.Key != "" })
	trusted := serves || signs || len(n.Plan.Etcd) > 0
	if bucket, ok := BucketOf(n.Partition, n.Config.Store); ok {
		if trusted {
			p.allow([]string{bucket.ARN}, "s3:ListBucket", "s3:ListBucketVersions")
			p.allow(bucket.objects("*"), "s3:GetObject")
			p.allow(bucket.objects(storekey.Discovery+"*", storekey.Etcd+"*", storekey.Locks+"*", storekey.Nodes+"*", storekey.PKI+"*"), "s3:PutObject")
		} else {
			p.allow([]string{bucket.ARN}, "s3:ListBucket")
			p.allow(bucket.objects(storekey.Cluster, "manifest.*", "roles/*", storekey.Public+"*", storekey.Discovery+"*", storekey.Nodes+"*"), "s3:GetObject")
			n.allowPublished(&p, bucket, serves)
			p.allow(bucket.objects(storekey.Nodes+"*"), "s3:PutObject")
		}
		if serves && n.Config.Audit.Upload { // only new objects: see "Enforce conditional writes" in S3's user guide
			p.allow(bucket.objects(storekey.Audit+"*"), "s3:PutObject").when("Null", "s3:if-none-match", "false")
			if days := n.Config.Audit.LockDays; days > 0 { // the day more allows for the clocks
				p.allow(bucket.objects(storekey.Audit+"*"), "s3:PutObjectRetention").
					when("NumericLessThanEquals", "s3:object-lock-remaining-retention-days", strconv.Itoa(days+1))
			}
			n.allowKMSKey(&p, n.Config.Audit.KMSKey, false)
		}
		if len(n.Plan.Etcd) > 0 {
			p.allow(bucket.objects(storekey.Etcd+"*"), "s3:AbortMultipartUpload")
			p.allow(bucket.objects(storekey.Lineage("*")), "s3:GetObjectVersion")
			p.allow(bucket.objects(storekey.Backups("*")+"*", storekey.EtcdSelfTest("*", "*")), "s3:DeleteObject", "s3:DeleteObjectVersion")
		}
	}
	if bucket, ok := BucketOf(n.Partition, n.Config.Etcd.Replica.Store); ok && len(n.Plan.Etcd) > 0 {
		p.allow([]string{bucket.ARN}, "s3:ListBucket")
		p.allow(bucket.objects(storekey.Lineage("*")), "s3:GetObject")
	}
	for _, mirror := range n.Config.Mirrors {
		if bucket, ok := BucketOf(n.Partition, mirror); ok {
			p.allow([]string{bucket.ARN}, "s3:ListBucket")
			p.allow(bucket.objects("manifest.*"), "s3:GetObject")
			n.allowPublished(&p, bucket, serves)
		}
	}
	n.allowReferences(&p)
	if signs {
		n.allowKMSKey(&p, n.Config.PKI.KMSKey, n.Config.PKI.Seal)
	}
	if len(n.Plan.Etcd) > 0 && n.Config.Etcd.Backup.KMSKey != n.Config.PKI.KMSKey {
		n.allowKMSKey(&p, n.Config.Etcd.Backup.KMSKey, false)
	}
	if serves {
		n.allowEncryptionKeys(&p)
	}
	if trusted {
		p.allow(all, "ec2:DescribeInstances")
	}
	if signs && len(n.Config.Access.Pods) > 0 {
		var arns []string
		for _, pods := range n.Config.Access.Pods {
			arn := pods.ARN(n.Partition, "*")
			if !slices.Contains(arns, arn) {
				arns = append(arns, arn)
			}
		}
		p.allow(arns, "sts:AssumeRole", "sts:TagSession")
	}
	n.allowAutoScaling(&p, serves)
	n.allowTagged(&p)
	n.allowVolumes(&p)
	n.allowRegistry(&p)
	if serves {
		n.allowRoute53(&p)
	}
	return p
}

var all = []string{"*"}

// allowPublished allows the published objects, and the add-ons among them only to masters. A prefix without a manifest has them under their
// own names.
func (n Node) allowPublished(p *Policy, bucket Bucket, serves bool) {
	if read := p.allow(bucket.objects(storekey.Objects+"*"), "s3:GetObject"); !serves {
		read.when("StringNotEquals", "s3:ExistingObjectTag/"+store.ReadersTag, store.OnlyMasters)
	}
	if !n.Config.Assets.Unverified {
		return
	}

	paths := []string{storekey.Cluster, "roles/*"}
	if serves {
		paths = append(paths, "addons/*")
	}
	for _, a := range n.Role.Assets {
		// A leading wildcard would also match the private keys and the backups.
		if path := templateAction.ReplaceAllString(a.Object, "*"); !strings.HasPrefix(path, "*") {
			paths = append(paths, path)
		}
	}
	p.allow(bucket.objects(paths...), "s3:GetObject")
}

// templateAction stands for a version or an architecture in the name of an asset.
var templateAction = regexp.MustCompile(`\{\{.*?\}\}`)

// allowReferences allows the secrets and files that the configuration refers to.
func (n Node) allowReferences(p *Policy) {
	refs := []config.Ref{n.Config.Discovery.Gossip.Keyring}
	for _, file := range n.Plan.Files {
		refs = append(refs, file.From)
	}
	if slices.ContainsFunc(n.Plan.Files, func(f plan.File) bool { return f.Path == plan.EncryptionConfigPath }) {
		refs = append(refs, n.Config.Kubernetes.EncryptionConfig)
	}
	for _, a := range n.Plan.Authorities {
		external := n.Config.PKI.Authorities[a.Name]
		refs = append(refs, external.Certificate)
		if a.Key != "" {
			refs = append(refs, external.Key)
		}
	}
	var objects, parameters []string
	for _, ref := range refs {
		if object, ok := strings.CutPrefix(string(ref), "s3://"); ok {
			objects = append(objects, "arn:"+n.Partition+":s3:::"+object)
		} else if path, ok := strings.CutPrefix(string(ref), "s3:"); ok {
			if bucket, ok := BucketOf(n.Partition, n.Config.Store); ok {
				objects = append(objects, bucket.objects(path)...)
			}
		} else if name, ok := strings.CutPrefix(string(ref), "ssm:"); ok {
			parameters = append(parameters, n.arn("ssm", "parameter"+name))
		}
	}
	if len(objects) > 0 {
		p.allow(objects, "s3:GetObject")
	}
	if len(parameters) > 0 {
		p.allow(parameters, "ssm:GetParameter")
	}
}

// allowKMSKey lets S3 use a KMS key for the node.
func (n Node) allowKMSKey(p *Policy, name string, seals bool) {
	actions := []string{"kms:Decrypt", "kms:GenerateDataKey"}
	if seals {
		actions = append(actions, "kms:Encrypt")
	}
	n.allowKey(p, name, actions...)
}

// allowKey allows actions with a KMS key, given as an ARN, an ID or an alias. The name may be "".
func (n Node) allowKey(p *Policy, name string, actions ...string) {
	if name == "" {
		return
	}
	name = aws.KeyInRegion(name, "*")
	prefix, id := n.arn("kms", ""), name
	if i := strings.LastIndexByte(name, ':'); i >= 0 {
		prefix, id = name[:i+1], name[i+1:]
	}
	if strings.HasPrefix(id, "alias/") { // a policy cannot name an alias as its resource
		p.allow([]string{prefix + "key/*"}, actions...).when("ForAnyValue:StringEquals", "kms:ResourceAliases", id)
		return
	}
	p.allow([]string{prefix + "key/" + strings.TrimPrefix(id, "key/")}, actions...)
}

// allowEncryptionKeys allows the keys of Secrets. An old key may also encrypt, because the plugin uses it until the new one works.
func (n Node) allowEncryptionKeys(p *Policy) {
	keys := slices.DeleteFunc(slices.Clone(n.Config.Kubernetes.EncryptionKeys), func(key string) bool { return key == config.Unencrypted })
	for i, key := range keys {
		keys[i] = aws.KeyInRegion(key, "*")
	}
	if len(keys) > 0 {
		p.allow(keys, "kms:Decrypt", "kms:Encrypt")
	}
}

// allowTagged allows the addresses and interfaces that the node claims by tag.
func (n Node) allowTagged(p *Policy) {
	instances := n.arn("ec2", "instance/*")
	tagged := func(resource, action, tag string) {
		key, value, _ := strings.Cut(tag, "=")
		p.allow([]string{n.arn("ec2", resource)}, action).when("StringEquals", resourceTag+key, value)
	}
	if tag := n.Config.Addresses.ElasticIP; tag != "" {
		p.allow(all, "ec2:DescribeAddresses")
		p.allow([]string{instances, n.arn("ec2", "network-interface/*")}, "ec2:AssociateAddress")
		tagged("elastic-ip/*", "ec2:AssociateAddress", tag)
		p.allow([]string{n.arn("ec2", "network-interface/*")}, "ec2:DisassociateAddress")
		tagged("elastic-ip/*", "ec2:DisassociateAddress", tag)
	}
	if tag := n.Config.Addresses.NetworkInterface; tag != "" {
		p.allow(all, "ec2:DescribeNetworkInterfaces")
		p.allow([]string{instances}, "ec2:AttachNetworkInterface")
		tagged("network-interface/*", "ec2:AttachNetworkInterface", tag)
	}
}

// allowRoute53 allows the Route 53 zone, if the configuration names one.
func (n Node) allowRoute53(p *Policy) {
	d := n.Config.Discovery
	if d.Mode == "gossip" || d.Mode != "route53" && d.ZoneID+d.ZoneName == "" {
		return
	}
	zone, actions := "*", []string{"route53:ListResourceRecordSets", "route53:ChangeResourceRecordSets"}
	if d.ZoneID != "" {
		zone, actions = strings.TrimPrefix(d.ZoneID, "/hostedzone/"), append(actions, "route53:GetHostedZone")
	} else {
		p.allow(all, "route53:ListHostedZonesByName")
	}
	p.allow([]string{"arn:" + n.Partition + ":route53:::hostedzone/" + zone}, actions...)
}

func (n Node) arn(service, resource string) string {
	return "arn:" + n.Partition + ":" + service + ":*:*:" + resource
}
