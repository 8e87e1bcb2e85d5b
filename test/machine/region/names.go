package region

import (
	"maps"
	"net/netip"
	"slices"
)

// Domain returns the domain of the region's services.
func (r *Region) Domain() string { return r.Cloud.Region() + ".amazonaws.com.cn" }

// Registry returns the host of the account's registry in ECR. A test may serve it at RegistryBackend.
func (r *Region) Registry() string { return r.Cloud.AccountID() + ".dkr.ecr." + r.Domain() }

// Names returns AWS's own names of the region's endpoints. An instance that can resolve them needs no ImageYAML.
func (r *Region) Names() map[string]netip.Addr {
	names := map[string]netip.Addr{r.bucket() + ".s3." + r.Domain(): S3Address, r.Registry(): RegistryBackend.Addr()}
	names["s3."+r.Domain()] = S3Address
	for _, service := range []string{"ec2", "autoscaling", "sts", "ssm", "kms", "api.ecr"} {
		names[service+"."+r.Domain()] = r.Net.Gateway()
	}
	return names
}

func (r *Region) hosts() []string { return slices.Sorted(maps.Keys(r.Names())) }

// Authority returns the certificate that instances must trust, in place of Amazon's.
func (r *Region) Authority() string { return r.trust }
