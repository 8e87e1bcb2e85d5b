package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"rekindle/operator/directory/starter"
	lab "rekindle/test/lab/region"
)

// applyModule does for all add-ons what the Terraform module and its examples' VPC do: roles with the module's own policies, and tags.
func (c *Cluster) applyModule(o Options) error {
	vpc, nodes := c.Cloud.VPC()
	variables := strings.NewReplacer(
		"${partition}", c.Cloud.Partition(), "${region}", c.Cloud.Region(), "${account}", c.Cloud.AccountID(), "${cluster}", c.Name,
		"${vpc}", vpc, "${nodes_group}", c.Cloud.ARN(nodes), "${ec2_principal}", "ec2.amazonaws.com.cn",
		"${minion_role}", fmt.Sprintf("arn:%s:iam::%s:role/%s", c.Cloud.Partition(), c.Cloud.AccountID(), c.NodeProfile),
	)

	var errs []error
	for _, addon := range starter.Addons {
		if addon.Role != "" {
			policy, err := os.ReadFile(filepath.Join(o.Module, "../terraform/policies", addon.Role+".json.tftpl"))
			errs = append(errs, err, c.Cloud.SetPolicy(c.Name+"-"+addon.Role, variables.Replace(string(policy))))
			c.Cloud.Trust(c.Name+"-"+addon.Role, lab.MasterProfile)
		}
	}

	for _, subnet := range c.Cloud.Subnets() {
		errs = append(errs, c.Cloud.SetTags(subnet.ID, map[string]string{"Name": c.Name + "-private", "kubernetes.io/role/internal-elb": "1"}))
	}
	_, err := c.NewAMI()
	return errors.Join(append(errs, err, c.Cloud.SetTags(nodes, map[string]string{"kubernetes.io/cluster/" + c.Name: "owned"}))...)
}

// NewAMI moves Karpenter's tag to a new AMI, as a change of the module's ami_id does. It returns that AMI.
func (c *Cluster) NewAMI() (string, error) {
	key, ami := "rekindle:karpenter:"+c.Name+":x86_64", c.Cloud.CreateImage()
	err := c.Cloud.SetTags(ami, map[string]string{key: "true"})
	c.Cloud.DeleteTag(c.ami, key)
	c.ami = ami
	return ami, err
}
