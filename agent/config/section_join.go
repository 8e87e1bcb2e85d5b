package config

import (
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// Join configures which instances get certificates from the masters. An instance proves its identity with its IAM role.
// See docs/explanations/join.md.
type Join struct {
	// Port is the TCP port on which masters listen.
	Port int `yaml:"port,omitempty" within:"1 65535"`
	// IAMRoles are the IAM roles whose instances may join, by name or ARN: `kube-minions` or
	// `arn:aws-cn:iam::123456789012:role/kube/minions`. A name refers to a role in the masters' account. When absent, no
	// instance may join.
	IAMRoles []string `yaml:"iamRoles,omitempty"`
	// Roles are the roles whose instances may join, as the tag `rekindle:role` names them. `master` causes a warning,
	// because masters sign their own certificates.
	Roles []string `yaml:"roles,omitempty"`
}

// Valid IAM role names and ARNs. (IAM User Guide, "IAM and AWS STS quotas")
var (
	roleName   = lazyRegexp(`^[A-Za-z0-9_+=,.@-]{1,64}$`)
	roleARN    = lazyRegexp(`^arn:aws[a-z-]*:iam::[0-9]{12}:role/([!-~]*/)?[A-Za-z0-9_+=,.@-]{1,64}$`)
	sessionARN = lazyRegexp(`^arn:aws[a-z-]*:sts::[0-9]{12}:assumed-role/([A-Za-z0-9_+=,.@-]{1,64})(/.*)?$`)
)

func (v *validator) join() {
	j := v.config.Join
	for i, role := range j.IAMRoles {
		if !roleName.MatchString(role) && !roleARN.MatchString(role) {
			message, remedy := notARole(role)
			v.fail(itemPath("join.iamRoles", i), message+": "+quote(role), remedy)
		}
	}
	v.unique("join.iamRoles", j.IAMRoles)
	if len(j.IAMRoles) > 0 && len(j.Roles) == 0 {
		v.fail("join.roles", "no role may join, regardless of join.iamRoles", "write [minion], or leave it out")
	}
	for i, role := range j.Roles {
		path := itemPath("join.roles", i)
		if len(validation.IsDNS1123Label(role)) > 0 {
			v.fail(path, "not a role name: "+quote(role), "write a role as instances are tagged with it, for instance minion")
		} else if role == "master" {
			v.warn(path, "masters sign their own certificates and do not need to join", "remove it")
		}
	}
	v.unique("join.roles", j.Roles)
}

// notARole explains what the operator mistook for an IAM role. Joining matches on the role session that STS reports for a node.
func notARole(text string) (message, remedy string) {
	switch m := sessionARN.FindStringSubmatch(text); {
	case m != nil:
		return "a session of a role, not a role", "write " + m[1]
	case strings.Contains(text, ":instance-profile/"):
		return "an instance profile, not a role", "write the name of the role in it: aws iam get-instance-profile shows it"
	case strings.Contains(text, ":user/"), strings.Contains(text, ":group/"), strings.HasSuffix(text, ":root"):
		return "not a role", "write the role of the nodes' instance profile: people and accounts cannot join"
	case strings.Contains(text, "*"):
		return "a pattern", "name each role"
	case !strings.HasPrefix(text, "arn:") && strings.Contains(text, "/"):
		return "a role name with its path", "write the name alone, or the whole ARN"
	}
	return "not an IAM role", "write its name (at most 64 letters, digits and +=,.@_-) or arn:PARTITION:iam::ACCOUNT:role/NAME"
}
