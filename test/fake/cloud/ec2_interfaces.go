package cloud

import (
	"cmp"
	"net/netip"
)

func createNetworkInterface(a *call) (any, error) {
	tags := a.form.tagsFor("", "network-interface")
	subnet, err := a.subnet(a.form.get("SubnetId"), "")
	if err = cmp.Or(err, checkTags(tags, false)); err != nil {
		return nil, err
	}

	n := &Interface{ID: a.id("eni"), SubnetID: subnet.ID, subnet: subnet, description: a.form.get("Description")}
	if n.PrivateIP, err = subnet.take(netip.Addr{}); err != nil {
		return nil, err
	}
	a.enis[n.ID], a.tags[n.ID] = n, tags
	if _, err := a.assign(n); err != nil {
		a.deleteInterface(n)
		return nil, err
	}
	return struct {
		Interface xmlInterface `xml:"networkInterface"`
	}{a.describeSecond(n)}, nil
}

// modifyNetworkInterfaceAttribute keeps only whether the interface ends with its instance. All instances share their security groups.
func modifyNetworkInterfaceAttribute(a *call) (any, error) {
	n, err := a.networkInterface()
	if err != nil || !a.form.has("Attachment.AttachmentId") {
		return ok{true}, err
	}
	if id := a.form.get("Attachment.AttachmentId"); id != n.attachment {
		return nil, unknownAttachment(id)
	}
	n.endsWithInstance = a.form.get("Attachment.DeleteOnTermination") == "true"
	return ok{true}, nil
}

func unknownAttachment(id string) error {
	return errorf(400, "InvalidAttachmentID.NotFound", "The attachment ID '%s' does not exist", id)
}

func detachNetworkInterface(a *call) (any, error) {
	id := a.form.get("AttachmentId")
	for _, n := range a.enis {
		if instance := n.Instance; instance != "" && n.attachment == id {
			n.Instance, n.Index, n.endsWithInstance = "", 0, false
			a.emitCards(instance)
			return ok{true}, nil
		}
	}
	return nil, unknownAttachment(id)
}

func deleteNetworkInterface(a *call) (any, error) {
	n, err := a.networkInterface()
	if err != nil {
		return nil, err
	}
	if n.Instance != "" {
		return nil, errorf(400, "InvalidParameterValue", "Network interface '%s' is currently in use.", n.ID)
	}
	a.deleteInterface(n)
	return ok{true}, nil
}

func (c *Cloud) deleteInterface(n *Interface) {
	c.unassign(n, c.addressesOf(n))
	delete(c.enis, n.ID)
	delete(c.tags, n.ID)
}

// releaseInterfaces frees what a terminated instance had beside its primary address.
func (c *Cloud) releaseInterfaces(i *Instance) {
	c.unassign(i.primary(), c.secondary[i.primary().ID])
	delete(c.tags, i.primary().ID)
	for _, n := range c.attached(i.ID) {
		n.Instance, n.Index = "", 0
		if n.endsWithInstance {
			c.deleteInterface(n)
		}
	}
}
