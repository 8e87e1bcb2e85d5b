package cloud

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// securityGroup holds ingress rules, which only the load balancers of elbv2.go obey. All instances are in the VPC's default group.
type securityGroup struct {
	id, name, description string
	rules                 []rule
}

// rule allows ingress from one source.
type rule struct {
	protocol, from, to string // protocol -1 has no ports
	source             string // a network, or the id of a security group
	description        string
}

// same ignores the description, as EC2 does.
func (r rule) same(other rule) bool {
	other.description = r.description
	return r == other
}

// admits reports whether the instances' group lets one of these groups reach a TCP port.
func (c *Cloud) admits(groups []string, port int) bool {
	return slices.ContainsFunc(c.firewall[securityGroupID].rules, func(r rule) bool {
		from, _ := strconv.Atoi(r.from) // the protocol -1 has none
		to, _ := strconv.Atoi(r.to)
		covers := r.protocol == "-1" || r.protocol == "tcp" && from <= port && port <= to
		return covers && slices.Contains(groups, r.source)
	})
}

// layFirewall creates the VPC's default group, which allows traffic between its members.
func (c *Cloud) layFirewall() {
	c.firewall[securityGroupID] = &securityGroup{
		id: securityGroupID, name: c.opts.NodesGroup, description: "default VPC security group", rules: []rule{{protocol: "-1", source: securityGroupID}},
	}
	c.tags[securityGroupID] = map[string]string{}
}

// xmlPermission holds all rules of the same protocol and ports: EC2 shows them together.
type xmlPermission struct {
	Protocol string       `xml:"ipProtocol"`
	From     string       `xml:"fromPort,omitempty"`
	To       string       `xml:"toPort,omitempty"`
	Groups   []xmlPair    `xml:"groups>item"`
	Ranges4  []xmlRange   `xml:"ipRanges>item"`
	Ranges6  []xmlIPRange `xml:"ipv6Ranges>item"`
}

type xmlPair struct {
	Account     string `xml:"userId"`
	ID          string `xml:"groupId"`
	Description string `xml:"description,omitempty"`
}

type xmlRange struct {
	CIDR        string `xml:"cidrIp"`
	Description string `xml:"description,omitempty"`
}

type xmlIPRange struct {
	CIDR        string `xml:"cidrIpv6"`
	Description string `xml:"description,omitempty"`
}

func (a *call) permissions(g *securityGroup) []xmlPermission {
	var all []xmlPermission
	for _, r := range g.rules {
		i := slices.IndexFunc(all, func(p xmlPermission) bool { return p.Protocol == r.protocol && p.From == r.from && p.To == r.to })
		if i < 0 {
			i = len(all)
			all = append(all, xmlPermission{Protocol: r.protocol, From: r.from, To: r.to})
		}
		switch p := &all[i]; {
		case strings.HasPrefix(r.source, "sg-"):
			p.Groups = append(p.Groups, xmlPair{a.opts.AccountID, r.source, r.description})
		case strings.Contains(r.source, ":"):
			p.Ranges6 = append(p.Ranges6, xmlIPRange{r.source, r.description})
		default:
			p.Ranges4 = append(p.Ranges4, xmlRange{r.source, r.description})
		}
	}
	return all
}

func describeSecurityGroups(a *call) (any, error) {
	type group struct {
		ID          string          `xml:"groupId"`
		Name        string          `xml:"groupName"`
		Description string          `xml:"groupDescription"`
		Owner       string          `xml:"ownerId"`
		VpcID       string          `xml:"vpcId"`
		Permissions []xmlPermission `xml:"ipPermissions>item"`
		Tags        []xmlTag        `xml:"tagSet>item"`
	}
	wanted := a.form.list("GroupId")
	for _, id := range wanted {
		if a.firewall[id] == nil {
			return nil, notFound(id)
		}
	}
	var all []group
	for _, id := range slices.Sorted(maps.Keys(a.firewall)) {
		g := a.firewall[id]
		accepted, err := a.accept(a.tags[id], func(name string) ([]string, bool) {
			if name == "ip-permission.group-id" {
				var sources []string
				for _, r := range g.rules {
					sources = append(sources, r.source)
				}
				return sources, true
			}
			v, known := map[string]string{"group-id": id, "group-name": g.name, "description": g.description, "vpc-id": vpcID}[name]
			return []string{v}, known
		})
		if err != nil {
			return nil, err
		}
		if accepted && (len(wanted) == 0 || slices.Contains(wanted, id)) {
			all = append(all, group{id, g.name, g.description, a.opts.AccountID, vpcID, a.permissions(g), xmlTags(a.tags[id])})
		}
	}
	items, next, err := ec2Page(a, all)
	return struct {
		Groups    []group `xml:"securityGroupInfo>item"`
		NextToken string  `xml:"nextToken,omitempty"`
	}{items, next}, err
}

func createSecurityGroup(a *call) (any, error) {
	name, tags := a.form.get("GroupName"), a.form.tags("TagSpecification.1.Tag")
	for _, g := range a.firewall {
		if g.name == name {
			return nil, errorf(400, "InvalidGroup.Duplicate", "The security group '%s' already exists for VPC '%s'", name, vpcID)
		}
	}
	if err := checkTags(tags, false); err != nil {
		return nil, err
	}
	g := &securityGroup{id: a.id("sg"), name: name, description: a.form.get("GroupDescription")}
	a.firewall[g.id], a.tags[g.id] = g, tags
	return struct {
		ID   string   `xml:"groupId"`
		Tags []xmlTag `xml:"tagSet>item"`
	}{g.id, xmlTags(tags)}, nil
}

// deleteSecurityGroup fails while a load balancer uses the group or another group's rule refers to it.
func deleteSecurityGroup(a *call) (any, error) {
	id := a.form.get("GroupId")
	if a.firewall[id] == nil {
		return nil, notFound(id)
	}
	used := id == securityGroupID
	for _, g := range a.firewall {
		used = used || g.id != id && slices.ContainsFunc(g.rules, func(r rule) bool { return r.source == id })
	}
	for _, b := range a.balancers {
		used = used || slices.Contains(b.securityGroups, id)
	}
	for _, b := range a.elb.balancers {
		used = used || slices.Contains(b.SecurityGroups, id)
	}
	if used {
		return nil, errorf(400, "DependencyViolation", "resource %s has a dependent object", id)
	}
	delete(a.firewall, id)
	delete(a.tags, id)
	return ok{true}, nil
}

// rules reads IpPermissions: each has a protocol, ports, and any number of sources.
func (p params) rules() (all []rule) {
	for n := 1; p.has(fmt.Sprintf("IpPermissions.%d.IpProtocol", n)); n++ {
		of := fmt.Sprintf("IpPermissions.%d.", n)
		for list, field := range map[string]string{"IpRanges": "CidrIp", "Ipv6Ranges": "CidrIpv6", "Groups": "GroupId"} {
			for m := 1; p.has(fmt.Sprintf("%s%s.%d.%s", of, list, m, field)); m++ {
				source := fmt.Sprintf("%s%s.%d.", of, list, m)
				all = append(all, rule{
					p.get(of + "IpProtocol"), p.get(of + "FromPort"), p.get(of + "ToPort"), p.get(source + field), p.get(source + "Description"),
				})
			}
		}
	}
	return all
}

func authorizeSecurityGroupIngress(a *call) (any, error) {
	g, rules := a.firewall[a.form.get("GroupId")], a.form.rules()
	if g == nil {
		return nil, notFound(a.form.get("GroupId"))
	}
	for _, r := range rules {
		if strings.HasPrefix(r.source, "sg-") && a.firewall[r.source] == nil {
			return nil, notFound(r.source)
		}
		if slices.ContainsFunc(g.rules, r.same) {
			return nil, errorf(400, "InvalidPermission.Duplicate", "the specified rule \"peer: %s, %s, from port: %s, to port: %s, ALLOW\" already exists",
				r.source, r.protocol, r.from, r.to)
		}
	}
	g.rules = append(g.rules, rules...)
	return ok{true}, nil
}

func revokeSecurityGroupIngress(a *call) (any, error) {
	g, rules := a.firewall[a.form.get("GroupId")], a.form.rules()
	if g == nil {
		return nil, notFound(a.form.get("GroupId"))
	}
	for _, r := range rules {
		if !slices.ContainsFunc(g.rules, r.same) {
			return nil, errorf(400, "InvalidPermission.NotFound", "The specified rule does not exist in this security group.")
		}
	}
	g.rules = slices.DeleteFunc(g.rules, func(r rule) bool { return slices.ContainsFunc(rules, r.same) })
	return ok{true}, nil
}
