package config

import (
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// Access maps IAM identities to Kubernetes users, and service accounts to IAM roles.
type Access struct {
	// IAM lists the IAM roles and users that may authenticate to the API server. Masters apply a change without a restart of
	// the API server, except for the first entry. See docs/guides/access.md.
	IAM []IAMIdentity `yaml:"iam,omitempty"`
	// Pods lists the service accounts whose pods get their own IAM role. See docs/guides/pod-roles.md.
	Pods []PodRole `yaml:"pods,omitempty"`
}

// PodRole is the IAM role of a service account's pods.
type PodRole struct {
	// ServiceAccount is the service account as `NAMESPACE/NAME`, such as `shop/reader`. Required and unique.
	ServiceAccount string `yaml:"serviceAccount,omitempty"`
	// Role is the IAM role, by ARN or name. A name refers to a role without a path in the masters' account. Required.
	Role string `yaml:"role,omitempty"`
}

// IsByName reports whether Role is a name.
func (p PodRole) IsByName() bool { return roleName.MatchString(p.Role) }

// ARN returns the role's ARN, given the masters' partition and account.
func (p PodRole) ARN(partition, account string) string {
	if p.IsByName() {
		return "arn:" + partition + ":iam::" + account + ":role/" + p.Role
	}
	return p.Role
}

// IAMIdentity maps an IAM role or user to a Kubernetes user and groups.
type IAMIdentity struct {
	// ARN identifies the role or user, such as `arn:aws:iam::123456789012:role/developers`. It may belong to another account
	// in the same partition. Required and unique.
	ARN string `yaml:"arn,omitempty"`
	// User is the name for RBAC and audit logs. When absent, it is the ARN that STS returns, which for a role ends with the
	// session's name: `arn:aws:sts::123456789012:assumed-role/developers/alice`.
	User string `yaml:"user,omitempty"`
	// Groups are the groups for RBAC, such as `developers`. Members of `system:masters` may do everything.
	Groups []string `yaml:"groups,omitempty"`
}

var userARN = lazyRegexp(`^arn:aws[a-z-]*:iam::[0-9]{12}:user/([!-~]*/)?[A-Za-z0-9_+=,.@-]{1,64}$`)

func (v *validator) access() {
	for i, identity := range v.config.Access.IAM {
		path := itemPath("access.iam", i)
		if !roleARN.MatchString(identity.ARN) && !userARN.MatchString(identity.ARN) {
			remedy := "write arn:PARTITION:iam::ACCOUNT:role/NAME or arn:PARTITION:iam::ACCOUNT:user/NAME"
			if m := sessionARN.FindStringSubmatch(identity.ARN); m != nil {
				remedy = "it is a session; write the ARN of its role " + m[1]
			}
			v.fail(path+".arn", "not the ARN of an IAM role or user: "+quote(identity.ARN), remedy)
		}
		if strings.HasPrefix(identity.User, "system:") {
			v.fail(path+".user", "names that begin with system: belong to Kubernetes: "+quote(identity.User), "choose another one, and grant permissions through groups")
		}
		if len(identity.Groups) == 0 && identity.User == "" {
			v.warn(path, "it has no groups, so it has no permissions until its long user name is bound to a role", "add groups, or a user name")
		}
		for j, group := range identity.Groups {
			if strings.TrimSpace(group) == "" || group == "system:nodes" {
				v.fail(itemPath(path+".groups", j), "not a valid group for users: "+quote(group), "write a group that your RoleBindings name, or system:masters")
			}
		}
	}
	for i, pods := range v.config.Access.Pods {
		path := itemPath("access.pods", i)
		namespace, name, _ := strings.Cut(pods.ServiceAccount, "/")
		if len(validation.IsDNS1123Label(namespace)) > 0 || len(validation.IsDNS1123Subdomain(name)) > 0 {
			v.fail(path+".serviceAccount", "not a service account: "+quote(pods.ServiceAccount), "write NAMESPACE/NAME, for instance shop/reader")
		}
		if !roleARN.MatchString(pods.Role) && !pods.IsByName() {
			v.fail(path+".role", "not an IAM role: "+quote(pods.Role), "write its name, or arn:PARTITION:iam::ACCOUNT:role/NAME")
		}
	}
	uniqueBy(v, "access.pods", v.config.Access.Pods, func(p PodRole) string { return p.ServiceAccount }, ".serviceAccount")
	uniqueBy(v, "access.iam", v.config.Access.IAM, func(i IAMIdentity) string { return i.ARN }, ".arn")
}

// ForeignARNs returns the ARNs of another partition than the cluster's. Neither IAM nor KMS reaches across partitions.
func (c *Config) ForeignARNs(partition string) (found Problems) {
	check := func(path, arn string) {
		if parts := strings.SplitN(arn, ":", 3); len(parts) == 3 && parts[0] == "arn" && parts[1] != partition {
			found = append(found, Problem{Path: path, Message: "is in the partition " + parts[1] + ", and the cluster is in " + partition,
				Remedy: "begin it with arn:" + partition + ":"})
		}
	}

	for i, identity := range c.Access.IAM {
		check(itemPath("access.iam", i)+".arn", identity.ARN)
	}
	for i, pods := range c.Access.Pods {
		check(itemPath("access.pods", i)+".role", pods.Role)
	}
	for i, role := range c.Join.IAMRoles {
		check(itemPath("join.iamRoles", i), role)
	}
	for i, key := range c.Kubernetes.EncryptionKeys {
		check(itemPath("kubernetes.encryptionKeys", i), key)
	}
	check("audit.kmsKey", c.Audit.KMSKey)
	check("pki.kmsKey", c.PKI.KMSKey)
	check("etcd.backup.kmsKey", c.Etcd.Backup.KMSKey)
	return found
}
