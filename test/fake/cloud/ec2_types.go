package cloud

import (
	"maps"
	"slices"
	"strings"
)

// instanceType is the part of a type's description that node agents read.
type instanceType struct {
	arch                        string
	vcpus, memoryMiB            int
	interfaces, addressesPerENI int
}

// instanceTypes is a sample of small and large, x86 and Graviton types. The numbers come from AWS's tables.
var instanceTypes = map[string]instanceType{
	"t3.micro":    {"x86_64", 2, 1024, 2, 2},
	"t3.small":    {"x86_64", 2, 2048, 3, 4},
	"t3.medium":   {"x86_64", 2, 4096, 3, 6},
	"t4g.medium":  {"arm64", 2, 4096, 3, 6},
	"m5.large":    {"x86_64", 2, 8192, 3, 10},
	"m5.xlarge":   {"x86_64", 4, 16384, 4, 15},
	"m5.4xlarge":  {"x86_64", 16, 65536, 8, 30},
	"m6g.large":   {"arm64", 2, 8192, 3, 10},
	"m6i.large":   {"x86_64", 2, 8192, 3, 10},
	"m6i.xlarge":  {"x86_64", 4, 16384, 4, 15},
	"c5.large":    {"x86_64", 2, 4096, 3, 10},
	"c5.18xlarge": {"x86_64", 72, 147456, 15, 50},
	"r5.large":    {"x86_64", 2, 16384, 3, 10},
}

func architecture(name string) string {
	if t, found := instanceTypes[name]; found {
		return t.arch
	}
	return "x86_64"
}

type xmlInstanceType struct {
	Name          string   `xml:"instanceType"`
	Current       bool     `xml:"currentGeneration"`
	Hypervisor    string   `xml:"hypervisor"`
	Architectures []string `xml:"processorInfo>supportedArchitectures>item"`
	VCPUs         int      `xml:"vCpuInfo>defaultVCpus"`
	MemoryMiB     int      `xml:"memoryInfo>sizeInMiB"`
	Interfaces    int      `xml:"networkInfo>maximumNetworkInterfaces"`
	Cards         int      `xml:"networkInfo>maximumNetworkCards"`
	IPv4PerENI    int      `xml:"networkInfo>ipv4AddressesPerInterface"`
	IPv6PerENI    int      `xml:"networkInfo>ipv6AddressesPerInterface"`
	IPv6          bool     `xml:"networkInfo>ipv6Supported"`
	Encrypts      bool     `xml:"networkInfo>encryptionInTransitSupported"`
	DefaultCard   int      `xml:"networkInfo>defaultNetworkCardIndex"`
	Card          xmlCard  `xml:"networkInfo>networkCards>item"`
	Markets       []string `xml:"supportedUsageClasses>item"`
}

type xmlCard struct {
	Index      int `xml:"networkCardIndex"`
	Interfaces int `xml:"maximumNetworkInterfaces"`
}

func describeInstanceTypes(a *call) (any, error) {
	wanted := a.form.list("InstanceType")
	for _, name := range wanted {
		if _, found := instanceTypes[name]; !found {
			return nil, errorf(400, "InvalidInstanceType", "The following supplied instance types do not exist: [%s]", name)
		}
	}
	var all []xmlInstanceType
	for _, name := range slices.Sorted(maps.Keys(instanceTypes)) {
		t := instanceTypes[name]
		accepted, err := a.accept(nil, func(filter string) ([]string, bool) {
			v, known := map[string]string{
				"instance-type": name, "processor-info.supported-architecture": t.arch, "supported-virtualization-type": "hvm",
			}[filter]
			return []string{v}, known
		})
		if err != nil {
			return nil, err
		}
		if accepted && (len(wanted) == 0 || slices.Contains(wanted, name)) {
			all = append(all, xmlInstanceType{
				name, true, "nitro", []string{t.arch}, t.vcpus, t.memoryMiB,
				t.interfaces, 1, t.addressesPerENI, t.addressesPerENI, true,
				strings.HasPrefix(name, "m6i."), 0, xmlCard{0, t.interfaces}, []string{"on-demand", "spot"},
			})
		}
	}
	items, next, err := ec2Page(a, all)
	return struct {
		Types     []xmlInstanceType `xml:"instanceTypeSet>item"`
		NextToken string            `xml:"nextToken,omitempty"`
	}{items, next}, err
}

// describeInstanceTypeOfferings offers every type in every zone.
func describeInstanceTypeOfferings(a *call) (any, error) {
	type offering struct {
		Type     string `xml:"instanceType"`
		Kind     string `xml:"locationType"`
		Location string `xml:"location"`
	}
	kind, locations := "region", []string{a.opts.Region}
	if a.form.get("LocationType") == "availability-zone" {
		kind, locations = "availability-zone", a.zones
	}

	var all []offering
	for _, name := range slices.Sorted(maps.Keys(instanceTypes)) {
		for _, location := range locations {
			accepted, err := a.accept(nil, oneValueEach(map[string]string{"instance-type": name, "location": location}))
			if err != nil {
				return nil, err
			}
			if accepted {
				all = append(all, offering{name, kind, location})
			}
		}
	}

	items, next, err := ec2Page(a, all)
	return struct {
		Offerings []offering `xml:"instanceTypeOfferingSet>item"`
		NextToken string     `xml:"nextToken,omitempty"`
	}{items, next}, err
}
