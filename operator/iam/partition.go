package iam

import (
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/facts"
)

// Partitions returns the partitions that a configuration's region and ARNs are in.
func Partitions(c *config.Config) []string {
	arns := slices.Concat(c.Kubernetes.EncryptionKeys, c.Join.IAMRoles, []string{c.PKI.KMSKey, c.Etcd.Backup.KMSKey, c.Audit.KMSKey})
	for _, pod := range c.Access.Pods {
		arns = append(arns, pod.Role)
	}

	var found []string
	if c.AWS.Region != "" {
		found = append(found, facts.PartitionOf(c.AWS.Region))
	}
	for _, arn := range arns {
		if parts := strings.Split(arn, ":"); parts[0] == "arn" && len(parts) > 1 {
			found = append(found, parts[1])
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// PartitionOf returns a configuration's one partition, or "aws" if it names none.
func PartitionOf(c *config.Config) (string, error) {
	found := Partitions(c)
	switch len(found) {
	case 0:
		return "aws", nil
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("aws.region and the ARNs name the partitions %s: correct them, or give --partition", strings.Join(found, " and "))
}
