package cloud

import "slices"

// Limit restricts a role to the given actions, such as ec2:DescribeInstances. Roles are unrestricted by default.
func (c *Cloud) Limit(role string, actions ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rights[role] = actions
}

// allowed reports whether the caller's role permits the action. The cloud's lock must be held.
func (a *call) allowed() bool {
	rights, limited := a.rights[a.caller.role]
	free := a.service.name == "sts" && a.action == "GetCallerIdentity"
	return free || !limited || slices.Contains(rights, a.service.name+":"+a.action)
}
