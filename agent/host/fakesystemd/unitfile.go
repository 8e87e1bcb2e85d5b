package fakesystemd

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"rekindle/agent/host"
)

// unitPath is the unit search path. The first match wins.
var unitPath = []string{
	"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system",
}

// unitFile is a unit's settings: those of its fragment, then those of its drop-ins.
type unitFile struct {
	name     string
	fragment string // where it was found; empty for a unit that has none
	masked   bool
	settings map[string][]string // by "Section.Key"; an empty value has cleared those before it
}

// loadUnit reads a unit's fragment and drop-ins. A missing fragment is not an error.
func loadUnit(h *host.Host, name string) (*unitFile, error) {
	u := &unitFile{name: name, settings: map[string][]string{}}
	dropIns := map[string]string{} // by file name; earlier directories take precedence
	for _, dir := range unitPath {
		entry, err := h.Stat(path.Join(dir, name))
		if err != nil {
			return u, err
		}
		if entry.Kind != "" && u.fragment == "" {
			u.fragment, u.masked = path.Join(dir, name), entry.Link == "/dev/null"
		}
		files, err := h.List(path.Join(dir, name+".d"))
		if err != nil {
			return u, err
		}
		for _, f := range files {
			if path.Ext(f) == ".conf" && dropIns[f] == "" {
				dropIns[f] = path.Join(dir, name+".d", f)
			}
		}
	}
	if u.fragment == "" || u.masked {
		return u, nil
	}
	if err := u.read(h, u.fragment); err != nil {
		return u, err
	}
	for _, f := range slices.Sorted(maps.Keys(dropIns)) {
		if err := u.read(h, dropIns[f]); err != nil {
			return u, err
		}
	}
	return u, nil
}

// read adds the settings of one file.
func (u *unitFile) read(h *host.Host, p string) error {
	data, err := h.Read(p)
	if err != nil {
		return err
	}
	options, err := unit.DeserializeOptions(bytes.NewReader(data))
	if err != nil {
		return fmt.Errorf("%s: %w", p, err)
	}
	for _, o := range options {
		key := o.Section + "." + o.Name
		if o.Value == "" {
			delete(u.settings, key)
			continue
		}
		u.settings[key] = append(u.settings[key], strings.ReplaceAll(o.Value, "\\\n", " "))
	}
	return nil
}

// last returns the effective value of a single-valued setting.
func (u *unitFile) last(key, fallback string) string {
	if values := u.settings[key]; len(values) > 0 {
		return values[len(values)-1]
	}
	return fallback
}

// list returns all values of a setting, split at whitespace.
func (u *unitFile) list(key string) []string {
	return strings.Fields(strings.Join(u.settings[key], " "))
}
