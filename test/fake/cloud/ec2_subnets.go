package cloud

import "slices"

func describeSubnets(a *call) (any, error) {
	type subnet struct {
		ID     string   `xml:"subnetId"`
		VpcID  string   `xml:"vpcId"`
		State  string   `xml:"state"`
		CIDR   string   `xml:"cidrBlock"`
		Zone   string   `xml:"availabilityZone"`
		ZoneID string   `xml:"availabilityZoneId"`
		Public bool     `xml:"mapPublicIpOnLaunch"`
		Free   int      `xml:"availableIpAddressCount"`
		Tags   []xmlTag `xml:"tagSet>item"`
	}
	wanted := a.form.list("SubnetId")
	for _, id := range wanted {
		if _, err := a.subnet(id, ""); err != nil {
			return nil, err
		}
	}
	var all []subnet
	for _, s := range a.subnets {
		accepted, err := a.accept(a.tags[s.ID], func(name string) ([]string, bool) {
			v, known := map[string]string{
				"subnet-id": s.ID, "vpc-id": vpcID, "state": "available", "availability-zone": s.Zone, "cidr-block": s.CIDR.String(),
			}[name]
			return []string{v}, known
		})
		if err != nil {
			return nil, err
		}
		if accepted && (len(wanted) == 0 || slices.Contains(wanted, s.ID)) {
			all = append(all, subnet{s.ID, vpcID, "available", s.CIDR.String(), s.Zone, zoneID(s.Zone), s.Public, s.room(), xmlTags(a.tags[s.ID])})
		}
	}
	items, next, err := ec2Page(a, all)
	return struct {
		Subnets   []subnet `xml:"subnetSet>item"`
		NextToken string   `xml:"nextToken,omitempty"`
	}{items, next}, err
}

// describeRouteTables returns the main route table, shared by all subnets. As in a default VPC, it routes to an internet gateway.
func describeRouteTables(a *call) (any, error) {
	type route struct {
		To      string `xml:"destinationCidrBlock"`
		Gateway string `xml:"gatewayId"`
		State   string `xml:"state"`
	}
	type association struct {
		ID    string `xml:"routeTableAssociationId"`
		Table string `xml:"routeTableId"`
		Main  bool   `xml:"main"`
	}
	type table struct {
		ID           string        `xml:"routeTableId"`
		VpcID        string        `xml:"vpcId"`
		Routes       []route       `xml:"routeSet>item"`
		Associations []association `xml:"associationSet>item"`
	}
	var out struct {
		Tables []table `xml:"routeTableSet>item"`
	}
	id := shortID("rtb", vpcID)
	accepted, err := a.accept(nil, func(name string) ([]string, bool) {
		v, known := map[string]string{"vpc-id": vpcID, "route-table-id": id, "association.main": "true"}[name]
		return []string{v}, known
	})
	if accepted {
		out.Tables = []table{{id, vpcID,
			[]route{{a.opts.VPCCIDR.String(), "local", "active"}, {"0.0.0.0/0", shortID("igw", vpcID), "active"}},
			[]association{{shortID("rtbassoc", vpcID), id, true}},
		}}
	}
	return out, err
}

// room returns how many addresses are free. AWS reserves five.
func (s *Subnet) room() int { return 1<<(32-s.CIDR.Bits()) - 5 - len(s.used) }

func describeVpcs(a *call) (any, error) {
	type vpc struct {
		ID    string `xml:"vpcId"`
		CIDR  string `xml:"cidrBlock"`
		Block string `xml:"cidrBlockAssociationSet>item>cidrBlock"`
		State string `xml:"cidrBlockAssociationSet>item>cidrBlockState>state"`
	}
	for _, id := range a.form.list("VpcId") {
		if id != vpcID {
			return nil, notFound(id)
		}
	}

	var out struct {
		VPCs []vpc `xml:"vpcSet>item"`
	}
	accepted, err := a.accept(nil, oneValueEach(map[string]string{"vpc-id": vpcID}))
	if cidr := a.opts.VPCCIDR.String(); accepted {
		out.VPCs = []vpc{{vpcID, cidr, cidr, "associated"}}
	}
	return out, err
}
