//go:build terraform

package terraform

import (
	"regexp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"rekindle/agent/facts"
	"rekindle/operator/directory/starter"
)

// allAddons sets the variables that `rekindle init --with` names.
func allAddons() (arguments string) {
	for _, addon := range starter.Addons {
		for _, name := range addon.Variables {
			arguments += name + " = true\n"
		}
	}
	return arguments
}

// checkAddonRoles checks that each role has the name that `rekindle init` writes, and that its policy is for this partition.
func (w *walk) checkAddonRoles() {
	var got, want []string
	arn, partition := regexp.MustCompile(`arn:([^:]*):`), facts.PartitionOf(w.machines.region)
	for _, r := range w.resources(w.T, "aws_iam_role_policy.addon") {
		role, _ := r.Attributes["role"].(string)
		policy, _ := r.Attributes["policy"].(string)
		got = append(got, role)
		for _, found := range arn.FindAllStringSubmatch(policy, -1) {
			if found[1] != partition {
				w.Errorf("the policy of %s has an ARN in %q, want %s", role, found[1], partition)
			}
		}
	}

	for _, addon := range starter.Addons {
		if addon.Role != "" {
			want = append(want, "demo-"+addon.Role)
		}
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		w.Errorf("got the roles %q, want %q", got, want)
	}
}

// checkKarpentersAMI checks that no other AMI has Karpenter's tag.
func (w *walk) checkKarpentersAMI(want string) {
	found, err := ec2.NewFromConfig(w.machines.config()).DescribeTags(w.Context(), nil)
	if err != nil {
		w.Fatal(err)
	}

	var got []string
	for _, tag := range found.Tags {
		if *tag.Key == "rekindle:karpenter:demo:x86_64" {
			got = append(got, *tag.ResourceId)
		}
	}
	if !slices.Equal(got, []string{want}) {
		w.Errorf("Karpenter finds the AMIs %q, want %s", got, want)
	}
}
