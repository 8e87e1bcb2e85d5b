package apply

import "context"

const (
	// hostsPath is never replaced: containers have it bind-mounted and would keep the old file, and others (discovery,
	// cloud-init) have lines of their own in it. The plan's content goes into a marked block.
	hostsPath   = "/etc/hosts"
	hostsMarker = "files"
)

// checkHosts reports whether the plan's block in the hosts file needs updating.
func (a *pass) checkHosts() (bool, error) {
	if a.hosts == nil && !a.rec.Hosts {
		return false, nil
	}
	there, err := a.Host.HasBlock(hostsPath, hostsMarker, a.hosts)
	if err != nil && a.hosts == nil {
		a.leave(err)
		return false, nil
	}
	if err != nil || there {
		a.rec.Hosts = a.hosts != nil
		return false, err
	}
	a.changed[hostsPath] = true
	a.rec.Hosts = true // until the block is gone
	return true, nil
}

// placeHosts writes the plan's block to the hosts file.
func (a *pass) placeHosts(ctx context.Context) error {
	if !a.dry {
		_, err := a.Host.Block(ctx, hostsPath, hostsMarker, a.hosts)
		if err != nil && a.hosts == nil {
			a.leave(err)
			delete(a.changed, hostsPath)
			return nil
		}
		if err != nil {
			return err
		}
	}
	change := Change{Kind: "file", Name: hostsPath, Action: "update", Detail: "wrote the plan's entries"}
	if a.hosts == nil {
		change.Detail = "removed an earlier plan's entries"
	}
	a.rec.Hosts = a.hosts != nil
	a.addChange(change)
	return nil
}
