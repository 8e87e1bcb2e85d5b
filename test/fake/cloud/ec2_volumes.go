package cloud

import "slices"

// createVolume makes a blank volume. A repeated client token returns the volume of the first request.
func createVolume(a *call) (any, error) {
	size, err := a.form.integer("Size", 0)
	zone, token, tags := a.form.get("AvailabilityZone"), a.form.get("ClientToken"), a.form.tagsFor("", "volume")
	switch {
	case err != nil:
		return nil, err
	case size < 1:
		return nil, errorf(400, "MissingParameter", "The request must contain the parameter size or snapshotId")
	case !slices.Contains(a.zones, zone):
		return nil, errorf(400, "InvalidZone.NotFound", "The zone '%s' does not exist.", zone)
	}
	if err := checkTags(tags, false); err != nil {
		return nil, err
	}

	v := &Volume{ID: a.id("vol"), Zone: zone, SizeGiB: size, token: token}
	for _, earlier := range a.volumes {
		if token != "" && earlier.token == token {
			v = earlier
		}
	}
	if v.Zone != zone || v.SizeGiB != size {
		return nil, errorf(400, "IdempotentParameterMismatch", "Parameters on this idempotent request are inconsistent with parameters used in previous request(s).")
	}
	a.volumes[v.ID], a.tags[v.ID] = v, tags
	return xmlVolume{ID: v.ID, Size: size, Zone: zone, Status: "creating", Type: "gp3", Tags: xmlTags(tags)}, nil
}

func deleteVolume(a *call) (any, error) {
	id := a.form.get("VolumeId")
	v := a.volumes[id]
	switch {
	case v == nil:
		return nil, notFound(id)
	case v.Instance != "":
		return nil, errorf(400, "VolumeInUse", "Volume %s is currently attached to %s", id, v.Instance)
	}

	delete(a.volumes, id)
	delete(a.tags, id)
	return ok{true}, nil
}
