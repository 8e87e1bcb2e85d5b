package join

import (
	"fmt"
	"strings"
)

// allowedRoles returns the names of the IAM roles whose instances may join.
//
// A session ARN includes the role's name but not its path, so only names can be compared. This is safe because role names are unique
// within an account, regardless of path.
func allowedRoles(roles []string, partition, account string) (map[string]bool, error) {
	names := map[string]bool{}
	for _, role := range roles {
		name := role
		if strings.Contains(role, ":") {
			fields := strings.SplitN(role, ":", 6)
			if len(fields) != 6 || fields[0] != "arn" || fields[2] != "iam" || !strings.HasPrefix(fields[5], "role/") {
				return nil, fmt.Errorf("join.iamRoles: %q is neither the name nor the ARN of an IAM role", role)
			}
			if fields[1] != partition || fields[4] != account {
				continue // callers from other partitions or accounts are rejected before the role check
			}
			name = fields[5]
		}
		name = name[strings.LastIndex(name, "/")+1:]
		if name == "" {
			return nil, fmt.Errorf("join.iamRoles: %q names no role", role)
		}
		names[name] = true
	}
	return names, nil
}

// admit checks that the caller is the given instance and has an allowed IAM role. EC2 uses the instance ID as the session name, so
// these roles must trust only EC2 (docs/join.md).
func (s *Server) admit(arn, instance string) error {
	// arn:<partition>:sts::<account>:assumed-role/<role>/<session>
	fields := strings.SplitN(arn, ":", 6)
	switch {
	case len(fields) != 6 || fields[0] != "arn":
		return refuse(WrongRole, "%.200q is not an ARN", arn)
	case fields[1] != s.o.Partition:
		return refuse(ForeignPartition, "%.200q", arn)
	case fields[4] != s.o.Account:
		return refuse(ForeignAccount, "%.200q", arn)
	}
	parts := strings.Split(fields[5], "/")
	if fields[2] != "sts" || len(parts) != 3 || parts[0] != "assumed-role" || !s.iamRoles[parts[1]] {
		return refuse(WrongRole, "%.200q", arn)
	}
	if !instanceID.MatchString(instance) || parts[2] != instance {
		return refuse(NotAnInstance, "%.200q", arn)
	}
	return nil
}
