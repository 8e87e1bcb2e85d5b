package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"rekindle/agent/config"
	"rekindle/operator/directory"
	"rekindle/operator/directory/offline"
	"rekindle/operator/iam"
)

type iamFlags struct {
	role, job, store, partition, roles string
	bucket, untagged                   bool
	key                                []string
}

// roleARN is an IAM role, with or without a path.
var roleARN = regexp.MustCompile(`^arn:aws[a-z-]*:iam::[0-9]{12}:role/[A-Za-z0-9+=,.@_/-]+$`)

func iamCommand() *cobra.Command {
	var flags iamFlags
	var format output
	command := &cobra.Command{
		Use:   "iam DIR|FILE...",
		Short: "print the least-privilege IAM policy for a role of nodes, or for people",
		Long: `Reads cluster.yaml and, after it, the group's user-data, and prints what its instances may do in AWS: what this
configuration needs, and nothing else. It works offline. "-" reads standard input. It warns if a policy is too large for
IAM. See docs/reference/permissions.md.`,
		Example: `  rekindle iam cluster.yaml --store s3://my-bucket/prod --role master > master.json
  aws iam put-role-policy --role-name prod-master --policy-name rekindle --policy-document file://master.json
  rekindle iam prod --for viewer
  rekindle iam cluster.yaml --store s3://my-bucket/prod --bucket
  rekindle iam cluster.yaml --key arn:aws:iam::123456789012:role/prod-master`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			policy, err := flags.policy(c, args)
			if err != nil {
				return exit{exitUsage, err}
			}
			return format.writeUnescaped(c.OutOrStdout(), policy)
		},
	}
	format.offer(command, "json", "yaml")
	set := command.Flags()
	set.StringVar(&flags.role, "role", "", "print the policy for instances of this role")
	set.StringVar(&flags.job, "for", "", "print the policy for people or a pipeline: viewer, publisher or auditor")
	set.BoolVar(&flags.bucket, "bucket", false, "print the policy for the store's bucket: TLS only, and no deletion of CAs or lineage records")
	set.StringSliceVar(&flags.key, "key", nil, "print the policy for the KMS key that the masters' IAM roles use, given by ARN")
	set.StringVar(&flags.store, "store", "", "s3://BUCKET/PREFIX (default: the one in the files)")
	set.StringVar(&flags.partition, "partition", "", "aws, aws-cn (China) or aws-us-gov (GovCloud) (default: that of the files' region and ARNs, or aws)")
	set.StringVar(&flags.roles, "roles", "", "overlay directory, laid out like roles/ in the store")
	set.BoolVar(&flags.untagged, "no-metadata-tags", false, "the instances' metadata has no tags, so the agent asks EC2 for them")
	return command
}

func (f *iamFlags) policy(c *cobra.Command, files []string) (policy iam.Policy, err error) {
	if wanted := map[bool]int{true: 1}; wanted[f.role != ""]+wanted[f.job != ""]+wanted[f.bucket]+wanted[len(f.key) > 0] != 1 {
		return policy, incomplete("give one of --role, --for, --bucket and --key")
	}
	if f.job != "" && !slices.Contains(iam.Jobs, f.job) {
		return policy, fmt.Errorf("--for %q: write viewer, publisher or auditor; for nodes, give --role", f.job)
	}
	if f.partition != "" && !regexp.MustCompile(`^aws(-[a-z]+)*$`).MatchString(f.partition) {
		return policy, fmt.Errorf("--partition %q: write aws, aws-cn or aws-us-gov", f.partition)
	}
	if dir := files[0]; isDirectory(dir) {
		if roles := filepath.Join(dir, directory.RolesDir); isDirectory(roles) {
			f.roles = cmp.Or(f.roles, roles)
		}
	}

	in := offline.Files{Facts: offline.Example(), Role: cmp.Or(f.role, "master")}
	if in.Overlay, err = directoryOf("--roles", f.roles); err != nil {
		return policy, err
	}
	if in.Layers, in.Problems, err = readLayers(c.InOrStdin(), files); err != nil {
		return policy, err
	}
	if f.store != "" {
		in.Layers = append(in.Layers, config.Layer{Name: "--store", Data: []byte("store: " + strconv.Quote(f.store))})
	}
	node, err := iam.PlanNode(in)
	if err != nil {
		return policy, err
	}
	if len(f.key) > 0 {
		for _, role := range f.key {
			if !roleARN.MatchString(role) {
				return policy, fmt.Errorf("--key %q: write the ARN of an IAM role, arn:aws:iam::123456789012:role/NAME", role)
			}
		}
		return iam.ForKey(f.key), nil
	}
	if f.partition == "" {
		if f.partition, err = iam.PartitionOf(&node.Config); err != nil {
			return policy, err
		}
	}
	for _, other := range iam.Partitions(&node.Config) {
		if other != f.partition {
			fmt.Fprintf(c.ErrOrStderr(), "warning: the files name the partition %s, and a policy for %s cannot use it: correct them, or --partition\n", other, f.partition)
		}
	}
	node.Config.Store = cmp.Or(node.Config.Store, os.Getenv(storeVariable))
	if node.Config.Store == "" {
		return policy, errors.New("the files do not say where the store is: give --store s3://BUCKET/PREFIX")
	}
	if f.bucket || f.job != "" {
		bucket, ok := iam.BucketOf(f.partition, node.Config.Store)
		if !ok {
			return policy, fmt.Errorf("store %s is not in S3: give --store s3://BUCKET/PREFIX", node.Config.Store)
		}
		if f.job != "" {
			return iam.ForJob(f.job, f.partition, bucket, node.Config), nil
		}
		return iam.ForBucket(bucket), nil
	}
	node.Partition, node.Untagged = f.partition, f.untagged
	if policy = node.Policy(); node.Config.Cluster == "" && policy.NeedsCluster() {
		fmt.Fprintln(c.ErrOrStderr(), "warning: the files do not name the cluster, so the policy also allows other clusters' groups or volumes: set `cluster`")
	}
	if warning := policy.SizeWarning(); warning != "" {
		fmt.Fprintln(c.ErrOrStderr(), "warning:", warning)
	}
	return policy, nil
}
