package fakesystemd

import (
	"context"
	"path"
)

// Enable implements apply.Units, with the links that systemctl would make.
func (r *Runner) Enable(_ context.Context, name string, on bool) (changed bool, err error) {
	u, err := loadUnit(r.host, name)
	if err == nil && on && (u.masked || u.fragment == "") {
		_, err = u.define() // returns the masked or not-found error
	}
	if err != nil {
		return false, err
	}
	links, err := r.links(u)
	if err != nil {
		return false, err
	}
	for link, there := range links {
		if there == on {
			continue
		}
		if on {
			err = r.host.Link(u.fragment, link)
		} else {
			err = r.host.Remove(link)
		}
		if err != nil {
			return changed, err
		}
		changed = true
	}
	return changed, nil
}

// links returns the symlinks that [Install] requires, and whether each exists.
func (r *Runner) links(u *unitFile) (map[string]bool, error) {
	links := map[string]bool{}
	for _, target := range u.list("Install.WantedBy") {
		link := path.Join("/etc/systemd/system", target+".wants", u.name)
		entry, err := r.host.Stat(link)
		if err != nil {
			return nil, err
		}
		links[link] = entry.Link != ""
	}
	return links, nil
}

// fileState returns "enabled", "disabled" or "static".
func (r *Runner) fileState(u *unitFile) (string, error) {
	links, err := r.links(u)
	state := "static"
	for _, there := range links {
		if !there {
			return "disabled", err
		}
		state = "enabled"
	}
	return state, err
}
