package iam

import (
	"rekindle/agent/config"
	"rekindle/agent/store/storekey"
)

// The jobs of people and pipelines. A publisher and an auditor are viewers too.
const (
	Viewer    = "viewer"
	Publisher = "publisher"
	Auditor   = "auditor"
)

// Jobs lists them.
var Jobs = []string{Viewer, Publisher, Auditor}

// ForJob returns the policy of one of the Jobs. None of them can read a backup, a CA's key or the keys of gossip.
func ForJob(job, partition string, bucket Bucket, c config.Config) Policy {
	p := Policy{Version: "2012-10-17"}
	p.allow([]string{bucket.ARN}, "s3:ListBucket")
	p.allow(bucket.objects(
		"manifest.*", storekey.Publication("*"), storekey.Previous("*"), storekey.Arrival("*"), storekey.Rollout, storekey.Running, storekey.Seeds,
		storekey.Lineage("*"), storekey.Drill("*"), storekey.Closure("*"), storekey.Bulletins+"*", storekey.ServerLog("*"), storekey.Nodes+"*",
	), "s3:GetObject")
	p.allow(all, "ec2:DescribeInstances", "ec2:DescribeInstanceStatus", "autoscaling:DescribeAutoScalingGroups",
		"autoscaling:DescribeInstanceRefreshes", "autoscaling:DescribeLifecycleHooks")

	switch job {
	case Publisher:
		p.allow(bucket.objects(storekey.Cluster, storekey.Objects+"*", storekey.Held), "s3:GetObject")
		p.allow(bucket.objects("manifest.*", storekey.Cluster, storekey.Objects+"*", storekey.Rollout), "s3:PutObject")
		p.allow(bucket.objects(storekey.Objects+"*"), "s3:PutObjectTagging", "s3:AbortMultipartUpload")
	case Auditor:
		p.allow([]string{bucket.ARN}, "s3:ListBucketVersions")
		p.allow(bucket.objects(storekey.Cluster, storekey.Objects+"*", storekey.Audit+"*"), "s3:GetObject")
		p.allow(bucket.objects(storekey.Audit+"*"), "s3:GetObjectVersion", "s3:GetObjectRetention")
		if c.Audit.KMSKey != "" { // the key may also seal the CAs
			Node{Partition: partition}.allowKey(&p, c.Audit.KMSKey, "kms:Decrypt")
			p.Statement[len(p.Statement)-1].when("StringLike", "kms:ViaService", "s3.*")
		}
	}
	return p
}
