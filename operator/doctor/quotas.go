package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"

	"rekindle/agent/aws"
)

// quota is one of EC2's limits for an account in a region.
type quota struct {
	code, of string
	series   []string // the letters that begin the names of its instance types
	spot     bool
}

var (
	standardSeries = []string{"a", "c", "d", "h", "i", "im", "is", "m", "r", "t", "z"}

	standardQuota = quota{code: "L-1216C47A", of: "on-demand vCPUs", series: standardSeries}
	addressQuota  = quota{code: "L-0263D0A3", of: "elastic IP addresses"}

	vcpuQuotas = []quota{
		standardQuota,
		{code: "L-34B43A08", of: "spot vCPUs", series: standardSeries, spot: true},
		{code: "L-DB2E81BA", of: "on-demand vCPUs of G and VT instances", series: []string{"g", "gr", "vt"}},
		{code: "L-3819A6DF", of: "spot vCPUs of G and VT instances", series: []string{"g", "gr", "vt"}, spot: true},
		{code: "L-417A185B", of: "on-demand vCPUs of P instances", series: []string{"p"}},
		{code: "L-7212CCBC", of: "spot vCPUs of P instances", series: []string{"p"}, spot: true},
	}
)

// need is how much of a quota must be free for a purpose, and the state if it is not.
type need struct {
	amount  int
	purpose string
	state   State
}

// What terraform/examples/small needs: three instances with 2 vCPUs, one more in each of its two groups, and a NAT gateway.
var (
	firstVCPUs     = []need{{6, "the small example", Failed}, {10, "the small example with an instance refresh", Warning}}
	firstAddresses = []need{{1, "the small example's NAT gateway", Failed}}
)

// checkVCPUs checks that the pools can be refreshed. Without pools, it checks that a first cluster fits.
func checkVCPUs(ctx context.Context, clients *aws.Clients, pools []pool) (found []Finding) {
	all, err := describeInstances(ctx, clients, types.Filter{Name: new("instance-state-name"), Values: []string{"pending", "running"}})
	if err != nil {
		return notChecked("ec2:DescribeInstances", err)
	}
	if len(pools) == 0 {
		return standardQuota.check(ctx, clients, standardQuota.vcpus(all...), firstVCPUs)
	}

	for _, q := range vcpuQuotas {
		refresh := need{purpose: "an instance refresh of all groups", state: Warning}
		for _, p := range pools {
			if p.group != "" {
				refresh.amount += q.vcpus(p.instance) * refreshSurge(p.size)
			}
		}
		if refresh.amount > 0 {
			found = append(found, q.check(ctx, clients, q.vcpus(all...), []need{refresh})...)
		}
	}
	return orPassed(slices.Compact(found), "not checked: no group has instances of a known quota")
}

// refreshSurge returns how many instances a group has beyond its size during a refresh: a tenth, as in the Terraform module.
func refreshSurge(size int) int { return (size + 9) / 10 }

func checkAddresses(ctx context.Context, clients *aws.Clients) []Finding {
	found, err := clients.EC2().DescribeAddresses(ctx, nil)
	if err != nil {
		return notChecked("ec2:DescribeAddresses", err)
	}

	counted := slices.DeleteFunc(found.Addresses, func(a types.Address) bool {
		return a.ServiceManaged != "" || strings.HasPrefix(sdk.ToString(a.PublicIpv4Pool), "ipv4pool-")
	})
	return addressQuota.check(ctx, clients, len(counted), firstAddresses)
}

// vcpus returns how much of the quota the instances use.
func (q quota) vcpus(instances ...types.Instance) (sum int) {
	for _, i := range instances {
		name := string(i.InstanceType)
		series := name[:max(0, strings.IndexAny(name, "0123456789"))]
		counts := slices.Contains(q.series, series) && q.spot == (i.InstanceLifecycle == types.InstanceLifecycleTypeSpot)
		if counts && i.CpuOptions != nil {
			sum += int(sdk.ToInt32(i.CpuOptions.CoreCount) * sdk.ToInt32(i.CpuOptions.ThreadsPerCore))
		}
	}
	return sum
}

// check reports the first of the needs, which ascend, that the quota has no room for.
func (q quota) check(ctx context.Context, clients *aws.Clients, used int, needs []need) []Finding {
	found, err := clients.Quotas().GetServiceQuota(ctx, &servicequotas.GetServiceQuotaInput{ServiceCode: new("ec2"), QuotaCode: &q.code})
	if err != nil {
		return notChecked("servicequotas:GetServiceQuota", err)
	}
	if found.Quota == nil || found.Quota.Value == nil {
		return passed("not checked: the quota of %s has no value", q.of)
	}

	limit := int(*found.Quota.Value)
	free := fmt.Sprintf("%d of %d %s are free", max(0, limit-used), limit, q.of)
	remedy := fmt.Sprintf("aws service-quotas request-service-quota-increase --region %s --service-code ec2 --quota-code %s --desired-value %d",
		clients.Region(), q.code, used+needs[len(needs)-1].amount)
	for _, n := range needs {
		if used+n.amount > limit {
			return problem(n.state, remedy, "%s, and %s needs %d", free, n.purpose, n.amount)
		}
	}
	return passed("%s", free)
}
