// Package rights compares the agents' requests to AWS with the policies that `rekindle iam` prints, in both directions. Every test region has an
// Audit, which fails for a request that the instance's policy does not allow. Unused finds permissions that no test has needed.
package rights

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/operator/directory/offline"
	"rekindle/operator/iam"
	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
)

// Audit remembers the configurations of a region. The zero value is ready, and safe for concurrent use.
type Audit struct {
	mu        sync.Mutex
	published []publication
}

type publication struct {
	clusterYAML []byte
	roles       fs.FS // nil without an overlay
}

// Published records a directory that is being published.
func (a *Audit) Published(dir string) {
	var p publication
	p.clusterYAML, _ = os.ReadFile(filepath.Join(dir, "cluster.yaml")) // it is optional
	if _, err := os.Stat(filepath.Join(dir, "roles")); err == nil {
		p.roles = os.DirFS(filepath.Join(dir, "roles"))
	}
	a.add(p)
}

// Wrote records an object that a test puts into a store itself.
func (a *Audit) Wrote(path string, data []byte) {
	if path == "cluster.yaml" {
		a.add(publication{clusterYAML: data})
	}
}

func (a *Audit) add(p publication) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.published = append(a.published, p)
}

// optional are actions that the agent tries and can do without. Masters look for a zone with the cluster's name, which most clusters do not have.
// A node whose metadata has no tags yet also asks EC2 for them.
var optional = []string{"route53:ListHostedZonesByName", "ec2:DescribeTags"}

// Desk is the tag of an instance that lends its credentials to a person, and runs no agent.
const Desk = "desk"

// Check returns an error for every agent request that none of its instance's configurations allows, and adds the allowed ones to the
// ledger. roots holds the root directories of instances whose image affects their policy.
func (a *Audit) Check(c *cloud.Cloud, stored []s3.Request, roots map[string]string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	var errs []error
	used, calls := map[string]bool{}, agentCalls(c, stored)
	for _, i := range c.Instances() {
		if i.Tags()[Desk] != "" {
			continue
		}
		left, planned := calls[i.ID], false
		for _, p := range append(slices.Clone(a.published), publication{}) {
			if len(left) == 0 {
				break
			}
			node, err := draft(i, roots[i.ID], p)
			if err != nil {
				continue
			}
			node.Partition, node.Untagged, planned = c.Partition(), !i.Metadata.Tags, true
			for _, s := range node.Policy().Statement {
				resources := pattern(s.Resource)
				maps.DeleteFunc(left, func(one call, _ bool) bool {
					allowed := slices.Contains(s.Action, one.action) && (one.resource == "" || resources.MatchString(one.resource))
					if allowed {
						used[node.Role.Name+" "+one.action] = true
					}
					return allowed
				})
			}
		}
		for one := range left {
			// There is no policy for an invalid configuration. The agent has to read the store to find that out, and then reports it.
			reports := one.action == "s3:PutObject" && (strings.Contains(one.resource, "/nodes/") || strings.Contains(one.resource, "/locks/logs/"))
			reads := !planned && (one.action == "s3:GetObject" || one.action == "s3:ListBucket" || reports)
			// The test region answered a zone lookup that the policy would deny. Under the policy, no Route 53 request would follow.
			unnamedZone := left[call{action: "route53:ListHostedZonesByName"}] && strings.HasPrefix(one.action, "route53:")
			if slices.Contains(optional, one.action) {
				used["(optional) "+one.action] = true
			} else if !reads && !unnamedZone {
				errs = append(errs, fmt.Errorf("`rekindle iam` does not allow %s %s to instance %s %v", one.action, one.resource, i.ID, i.Tags()))
			}
		}
	}
	return errors.Join(append(errs, record(used))...)
}

// pattern compiles a statement's resources into a regular expression.
func pattern(resources []string) *regexp.Regexp {
	quoted := regexp.QuoteMeta(strings.Join(resources, "\n"))
	return regexp.MustCompile("^(" + strings.NewReplacer(`\*`, ".*", "\n", "|").Replace(quoted) + ")$")
}

// draft plans an instance as `rekindle iam` would.
func draft(i *cloud.Instance, root string, p publication) (iam.Node, error) {
	layers := []config.Layer{{Name: "cluster.yaml", Data: p.clusterYAML}}
	if root != "" {
		names, _ := filepath.Glob(filepath.Join(root, "etc/rekindle/*.yaml")) // the pattern is valid
		for _, name := range append(names, filepath.Join(root, "var/lib/rekindle/up.yaml")) {
			if data, err := os.ReadFile(name); err == nil {
				layers = append(layers, config.Layer{Name: name, Data: data})
			}
		}
	}
	given, _, _ := config.UserData(i.UserData)
	in := offline.Files{Layers: append(layers, given...), Facts: offline.Example(), Overlay: p.roles}
	_, in.Facts.Tags.Role, _ = facts.ParseTags(i.Tags())
	return iam.PlanNode(in)
}
