package node

import (
	"rekindle/agent/apply"
	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/store"
	"rekindle/internal/egress"
)

// Cloud is a service's access to AWS and to the store. Its facts date from the service's start, and their change restarts nothing.
type Cloud struct {
	Instance facts.Instance
	Tags     map[string]string
	Clients  *aws.Clients
	Meta     *aws.IMDS
	Records  store.Store
	Secrets  apply.Secrets
}

// Cloud returns the access of a loaded node.
func (in *Inputs) Cloud() Cloud {
	c := Cloud{Instance: in.Facts.Instance, Tags: in.Facts.Tags.All, Clients: in.Clients, Records: in.Records}
	if in.Observer != nil {
		c.Meta = in.Meta
	}
	if in.Engine != nil {
		c.Secrets = in.Engine.Secrets
	}
	return c
}

// CloudSettings say where a Cloud leads. A service that holds a Cloud restarts when they change.
type CloudSettings struct {
	Store string
	AWS   config.AWS
	FIPS  bool
	Proxy config.Proxy
	Route egress.Route
}

// CloudSettings returns the settings of the node's Cloud.
func (in *Inputs) CloudSettings() CloudSettings {
	return CloudSettings{Store: in.Config.Store, AWS: in.Config.AWS, FIPS: in.Config.FIPS, Proxy: in.Config.Proxy,
		Route: RouteOf(&in.Config)}
}
