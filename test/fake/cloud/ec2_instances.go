package cloud

import (
	"slices"
	"strings"
)

// wanted returns the ids in InstanceId.N, or an error that lists all unknown ones.
func (a *call) wanted() ([]string, error) {
	ids := a.form.list("InstanceId")
	var unknown []string
	for _, id := range ids {
		if !strings.HasPrefix(id, "i-") {
			return nil, errorf(400, "InvalidInstanceID.Malformed", `Invalid id: "%s"`, id)
		}
		if !a.known(a.instances[id]) {
			unknown = append(unknown, id)
		}
	}
	switch len(unknown) {
	case 0:
		return ids, nil
	case 1:
		return nil, errorf(400, "InvalidInstanceID.NotFound", "The instance ID '%s' does not exist", unknown[0])
	default:
		return nil, errorf(400, "InvalidInstanceID.NotFound", "The instance IDs '%s' do not exist", strings.Join(unknown, ", "))
	}
}

// known reports whether the instance exists and is not hidden by a LateInstances fault.
func (a *call) known(i *Instance) bool {
	return i != nil && a.now().Sub(i.LaunchTime) >= delayOf(a.effects, lateInstance)
}

func describeInstances(a *call) (any, error) {
	ids, err := a.wanted()
	if err != nil {
		return nil, err
	}
	if len(ids) > 0 && a.form.has("MaxResults") {
		return nil, errorf(400, "InvalidParameterCombination", "The parameter instancesSet cannot be used with the parameter maxResults")
	}
	type reservation struct {
		ID        string        `xml:"reservationId"`
		Owner     string        `xml:"ownerId"`
		Instances []xmlInstance `xml:"instancesSet>item"`
	}
	var all []reservation
	filters := a.filters()
	for _, id := range a.order {
		if len(ids) > 0 && !slices.Contains(ids, id) || !a.known(a.instances[id]) {
			continue
		}
		x := a.describe(a.instances[id])
		accepted, err := accept(filters, a.visibleTags(id, delayOf(a.effects, lateTags)), a.instanceValues(x))
		if err != nil {
			return nil, err
		}
		if accepted {
			all = append(all, reservation{shortID("r", id), a.opts.AccountID, []xmlInstance{x}})
		}
	}
	items, next, err := ec2Page(a, all)
	return struct {
		Reservations []reservation `xml:"reservationSet>item"`
		NextToken    string        `xml:"nextToken,omitempty"`
	}{items, next}, err
}
