package iam

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/internal/doctest"
	"rekindle/operator/directory/offline"
)

// purposes says why nodes need each statement of the default policies, by its first action and first resource.
var purposes = map[string]string{
	"s3:ListBucket BUCKET":         "without it, S3 answers 403 for missing objects; versions show masters that a lineage record or CA was deleted",
	"s3:GetObject BUCKET/PREFIX/*": "publications, CAs, lineage records and backups",
	"s3:PutObject discovery/*":     "seeds, gossip keys, lineage records, backups, locks, reports and CAs",
	"s3:PutObject nodes/*":         "the timeline of each boot, reports of trouble, and the last lines of the log",
	"s3:GetObject objects/*":       "published files, except the add-ons, which `publish` tags",
	"s3:GetObject cluster.yaml":    "configuration, CA certificates, the masters' addresses, and gossip keys; whoever reads those can join gossip",

	"s3:AbortMultipartUpload etcd/*":          "to clean up failed uploads",
	"s3:GetObjectVersion etcd/*/lineage.json": "to put back a lineage record that replication has overwritten",
	"s3:DeleteObject etcd/*/backups/*":        "to remove expired backups and leftover test objects",
	"ec2:DescribeInstances *":                 "to find masters, and to learn which instances are terminated and which may join",
	"ec2:TerminateInstances instance/*":       "to terminate an instance that hangs while its group removes it; without it, its successor waits minutes longer",
	"autoscaling:DescribeAutoScalingGroups *": "to learn which instances their groups have condemned, and which they are to keep",
	"ecr:GetAuthorizationToken *":             "to pull images from ECR",

	"autoscaling:TerminateInstanceInAutoScalingGroup autoScalingGroupName/*": "to terminate an unhealthy master " +
		"whose group waits for its successor",
}

// setting adds statements to the default policies. placeholders turns the values in its yaml into names.
type setting struct {
	title, why, yaml string
	untagged         bool
}

var settings = []setting{
	{
		title: "`access.pods`",
		why:   "Masters assume the pods' roles, whose trust policies must allow the same actions.",
		yaml:  `access: {pods: [{serviceAccount: a/b, role: "arn:aws:iam::111111111111:role/ROLE"}]}`,
	},
	{
		title: "`addresses.elasticIP`",
		why: "A node takes an address with the tag. Without the right to disassociate it, the node keeps it until it is " +
			"terminated.",
		yaml: `addresses: {elasticIP: KEY=VALUE}`,
	},
	{
		title: "`addresses.networkInterface`",
		why:   "A node attaches an interface with the tag.",
		yaml:  `addresses: {networkInterface: KEY=VALUE}`,
	},
	{
		title: "`assets.unverified`",
		why:   "Nodes read their assets by name. If a name begins with a template, add it yourself.",
		yaml:  `assets: {unverified: true}`,
	},
	{
		title: "`audit.upload`",
		why:   "Masters add to the audit log, and cannot overwrite it.",
		yaml:  `audit: {upload: true}`,
	},
	{
		title: "`audit.lockDays` and `audit.kmsKey`",
		why:   "Masters lock what they upload, here for 365 days, and S3 encrypts it with the key.",
		yaml:  `audit: {upload: true, lockDays: 365, kmsKey: "` + storeKey + `"}`,
	},
	{
		title: "`discovery.zoneID`",
		why:   "Masters maintain the cluster's DNS records in Route 53.",
		yaml:  `discovery: {zoneID: ZTHEZONE}`,
	},
	{
		title: "`discovery.zoneName` or `discovery.mode: route53`",
		why: "Without an ID, masters look the zone up by its name. With none of these three settings, they get no permission " +
			"to find a zone.",
		yaml: `discovery: {mode: route53}`,
	},
	{
		title: "`etcd.replica`",
		why:   "Nodes read the replica's lineage record to notice a failover.",
		yaml:  `etcd: {replica: {store: "s3://the-other/the-cluster"}}`,
	},
	{
		title: "`health.mode: replace`",
		why: "Masters have unhealthy instances replaced. Do not allow this to minions: IAM cannot limit it to their own " +
			"instance.",
		yaml: `health: {mode: replace}`,
	},
	{
		title: "`kubernetes.encryptionKeys`",
		why:   "Masters encrypt and decrypt Secrets.",
		yaml:  `kubernetes: {encryptionKeys: ["` + storeKey + `"]}`,
	},
	{
		title: "`lifecycle.launchHook` or `lifecycle.terminationHook`",
		why: "A node completes the hooks of its group, and a master those of instances that hang. Tag the group itself, not " +
			"only its launch template.",
		yaml: `lifecycle: {launchHook: up, terminationHook: down}`,
	},
	{
		title: "`mirrors` in S3",
		why:   "Nodes read publications from the mirror.",
		yaml:  `mirrors: ["s3://the-other/the-cluster"]`,
	},
	{
		title: "`pki.kmsKey` or `etcd.backup.kmsKey`",
		why:   "S3 encrypts private keys or backups with the key. An alias becomes a condition on `kms:ResourceAliases`.",
		yaml:  `pki: {kmsKey: "` + storeKey + `"}`,
	},
	{
		title: "`pki.seal`",
		why:   "Nodes also encrypt private keys themselves.",
		yaml:  `pki: {seal: true, kmsKey: "` + storeKey + `"}`,
	},
	{
		title: "`volumes.ebs`",
		why: "A node attaches the volumes with its tag, and EC2 opens encrypted ones in its name. Any of three tags can name " +
			"the cluster.",
		yaml: `volumes: {ebs: [{tag: KEY=VALUE, path: /var/lib/data}]}`,
	},
	{
		title: "`volumes.attached`",
		why:   "A node asks EC2 which of its volumes has a device name.",
		yaml:  `volumes: {attached: [{device: /dev/sdf, path: /var/lib/data}]}`,
	},
	{
		title: "References to SSM or S3",
		why:   "A node reads the files, keys and CAs that its configuration refers to.",
		yaml:  `files: [{path: /etc/a, from: "ssm:/NAME"}, {path: /etc/b, from: "s3://the-other/KEY"}]`,
	},
	{
		title:    "No tags in the instance metadata",
		why:      "With `--no-metadata-tags`, a node asks EC2 for its tags. It asks for its group only if it has lifecycle hooks.",
		yaml:     `lifecycle: {launchHook: up}`,
		untagged: true,
	},
}

var placeholders = strings.NewReplacer("arn:aws:s3:::the-bucket/the-cluster/*", "BUCKET/PREFIX/*",
	"arn:aws:s3:::the-bucket/the-cluster/", "", "arn:aws:s3:::the-bucket", "BUCKET",
	"arn:aws:s3:::the-other/the-cluster", "OTHER-BUCKET/PREFIX", "arn:aws:s3:::the-other", "OTHER-BUCKET",
	storeKey, "key/KEY", "the-cluster", "CLUSTER", "ZTHEZONE", "ZONE")

// shorten returns resources without their partition, service, region and account.
func shorten(resources []string) (short []string) {
	for _, resource := range resources {
		short = append(short, regexp.MustCompile(`^arn:.*:`).ReplaceAllString(placeholders.Replace(resource), ""))
	}
	return short
}

// row is a statement as the page shows it. key is its key in purposes.
type row struct{ actions, on, key string }

var comparisons = map[string]string{
	"StringEquals": "is `%s`", "Bool": "is `%s`", "StringNotEquals": "is not `%s`", "StringLike": "matches `%s`",
	"StringEqualsIfExists": "is `%s` or absent", "NumericLessThanEquals": "is at most %s",
}

func rowOf(s Statement) row {
	var conditions []string
	for operator, keys := range s.Condition {
		for key, value := range keys {
			if key == roleTag {
				value = "ROLE"
			}
			comparison := fmt.Sprintf(cmp.Or(comparisons[operator], operator+" `%s`"), value)
			if operator == "Null" && value == "false" {
				comparison = "is set"
			}
			conditions = append(conditions, placeholders.Replace("`"+key+"` "+comparison))
		}
	}
	slices.Sort(conditions)

	resources := shorten(s.Resource)
	on := doctest.CodeList(resources)
	if len(conditions) > 0 {
		on += ", if " + strings.Join(conditions, " and ")
	}
	return row{doctest.CodeList(s.Action), on, s.Action[0] + " " + resources[0]}
}

// rows returns the statements of all roles with the setting, and who has each.
func (s setting) rows(t *testing.T) (rows []row, who map[row]string) {
	t.Helper()
	const base = `{cluster: the-cluster, store: s3://the-bucket/the-cluster, kubernetes: {version: 1.37.2}}`
	layers := []config.Layer{{Name: "base", Data: []byte(base)}, {Name: s.title, Data: []byte(s.yaml)}}

	who = map[row]string{}
	for _, role := range []string{"master", "etcd", "minion"} {
		n, err := PlanNode(offline.Files{Role: role, Facts: offline.Example(), Layers: layers})
		if err != nil {
			t.Fatal(err)
		}
		n.Partition, n.Untagged = "aws", s.untagged
		for _, statement := range n.Policy().Statement {
			r := rowOf(statement)
			if who[r] == "" {
				rows = append(rows, r)
			}
			who[r] = strings.TrimPrefix(who[r]+", "+role, ", ")
		}
	}
	return rows, who
}

func TestReference(t *testing.T) {
	var text strings.Builder
	shown, who := setting{}.rows(t)
	table := doctest.Table{{"role", "actions", "on", "why"}}
	for _, r := range shown {
		if purposes[r.key] == "" {
			t.Errorf("purposes lacks %q", r.key)
		}
		table.Add(who[r], r.actions, r.on, purposes[r.key])
	}
	fmt.Fprintf(&text, "## Every cluster\n\n%s\n## Settings that need more\n\n", &table)

	for _, s := range settings {
		rows, who := s.rows(t)
		table := doctest.Table{{"role", "actions", "on"}}
		before, tagged := shown, who
		if s.untagged {
			before, tagged = setting{yaml: s.yaml}.rows(t)
		}
		for _, r := range rows {
			if !slices.Contains(before, r) || who[r] != tagged[r] {
				table.Add(who[r], r.actions, r.on)
			}
		}
		fmt.Fprintf(&text, "### %s\n\n%s\n\n%s\n", s.title, s.why, &table)
	}

	text.WriteString(resourcePolicies() + jobPolicies())
	wantEveryAction(t, text.String())
	doctest.Generated(t, "reference/permissions.md", "operator/iam", text.String(), *update)
}

func resourcePolicies() string {
	bucket, _ := BucketOf("aws", "s3://the-bucket/the-cluster")
	denied := doctest.Table{{"denied to everybody", "on"}}
	for _, s := range ForBucket(bucket).Statement {
		denied.Add(rowOf(s).actions, rowOf(s).on)
	}

	allowed := doctest.Table{{"principal in your account", "actions"}}
	for _, s := range ForKey([]string{"arn:aws:iam::111111111111:role/MASTERS"}).Statement {
		allowed.Add(doctest.CodeList(shorten(s.Principal.(map[string][]string)["AWS"])), rowOf(s).actions)
	}
	return fmt.Sprintf("## The bucket and the key\n\n`--bucket` prints the bucket's policy. Enable versioning too. No policy stops lifecycle rules,\n"+
		"so keep those that expire or archive objects away from `pki/*` and `etcd/*`.\n\n%s\n`--key` prints the KMS key's policy.\n\n%s", &denied, &allowed)
}

func jobPolicies() string {
	bucket, _ := BucketOf("aws", "s3://the-bucket/the-cluster")
	table := doctest.Table{{"for", "actions", "on"}}
	var ofViewer []row
	for _, job := range Jobs {
		for _, s := range ForJob(job, "aws", bucket, config.Config{Audit: config.Audit{KMSKey: storeKey}}).Statement {
			r := rowOf(s)
			if job == Viewer {
				ofViewer = append(ofViewer, r)
				table.Add("all three", r.actions, r.on)
			} else if !slices.Contains(ofViewer, r) {
				table.Add(job, r.actions, r.on)
			}
		}
	}
	return "\n## Viewers, publishers and auditors\n\n`--for` prints their policies. [The guide](../guides/people.md) says what each can do.\n\n" + table.String()
}

// wantEveryAction fails if the package can print an action that no entry of settings brings out.
func wantEveryAction(t *testing.T, page string) {
	t.Helper()
	for _, file := range []string{"node.go", "groups.go", "indirect.go"} {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range regexp.MustCompile(`"([a-z0-9]+:[A-Z]\w+)"`).FindAllStringSubmatch(string(source), -1) {
			if !strings.Contains(page, "`"+found[1]+"`") {
				t.Errorf("the page lacks %s: add the setting that needs it", found[1])
			}
		}
	}
}
