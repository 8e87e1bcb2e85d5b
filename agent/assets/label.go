package assets

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// labelDir is the reserved top-level name below which a manifest lists its label.
const labelDir = ".publication"

// labelTime is the layout of a label's time.
const labelTime = "20060102T150405Z"

// label holds a manifest's place in the store's history. Agents of 0.2.0 reject unknown fields in a
// manifest, so the label is the path of one empty object, which is listed but not uploaded:
//
//	.publication/serial=7/time=20260102T150405Z/previous=<sha256>/repeats=<sha256>/by=0.2.0
//
// The manifest's signature covers it, and reading it costs no request. To add a key, append an
// element: parseLabel ignores the keys that it does not know.
type label struct {
	path     string // as listed, with any unknown keys; "" if the manifest has no label
	serial   int
	time     time.Time
	previous string // ID of the publication that this one replaced, if any
	repeats  string // ID of the publication that Republish repeated, if any
	by       string // the version of rekindle that checked the files; labels from before 0.2.0 do not say
	bundled  bool   // it was made without the store, so previous is in a record beside it
	origin   Origin
}

// newLabel returns the label of the publication that follows previous. Its serial is also greater
// than after.
func newLabel(previous Publication, after int, repeats, by string, origin Origin) (label, error) {
	serial := max(previous.Serial, after) + 1
	now := time.Now()
	if now.Before(previous.Time) { // the publishers' clocks differ
		now = previous.Time
	}

	path := fmt.Sprintf("%s/serial=%d/time=%s", labelDir, serial, now.UTC().Format(labelTime))
	if previous.ID != "" {
		path += "/previous=" + previous.ID
	}
	return completeLabel(path+origin.elements(), repeats, by)
}

// bundleLabel returns the label of a bundle's publication. Its maker cannot read the store's serial, so it counts in Unix seconds.
func bundleLabel(serial int, repeats, by string, origin Origin) (label, error) {
	path := fmt.Sprintf("%s/serial=%d/time=%s/via=bundle", labelDir, serial, time.Unix(int64(serial), 0).UTC().Format(labelTime))
	return completeLabel(path+origin.elements(), repeats, by)
}

// completeLabel appends the keys that all labels may have.
func completeLabel(path, repeats, by string) (label, error) {
	if repeats != "" {
		path += "/repeats=" + repeats
	}
	if by != "" && !strings.ContainsAny(by, `/\`) {
		path += "/by=" + by
	}
	return parseLabel(path)
}

// parseLabel parses a label's path. The serial and the time are required, and no key may occur twice.
func parseLabel(path string) (label, error) {
	values := map[string]string{}
	for _, element := range strings.Split(path, "/")[1:] {
		key, value, _ := strings.Cut(element, "=")
		if key == "" || value == "" || values[key] != "" {
			return label{}, fmt.Errorf("%q is not KEY=VALUE, or repeats a key", element)
		}
		values[key] = value
	}

	serial, err := strconv.Atoi(values["serial"])
	if err != nil || serial < 1 || strconv.Itoa(serial) != values["serial"] {
		return label{}, fmt.Errorf("serial %q is not a positive number", values["serial"])
	}

	at, err := time.Parse(labelTime, values["time"])
	if err != nil || at.Format(labelTime) != values["time"] {
		return label{}, fmt.Errorf("time %q does not have the form %s", values["time"], labelTime)
	}

	for _, key := range []string{"previous", "repeats"} {
		if values[key] != "" && !IsDigest(values[key]) {
			return label{}, fmt.Errorf("%s is not 64 lower-case hex digits", key)
		}
	}
	return label{path: path, serial: serial, time: at, previous: values["previous"], repeats: values["repeats"],
		by: values["by"], bundled: values["via"] == "bundle", origin: originOf(values)}, nil
}

// object returns the empty object that carries the label.
func (l label) object() Object { return Object{Path: l.path, SHA256: sha256Of(nil)} }

// extractLabel moves the label, if there is one, from m.Objects to m.label.
func (m *Manifest) extractLabel() error {
	listed := m.Under(labelDir)
	if len(listed) == 0 {
		return nil
	}

	o := listed[0]
	if len(listed) > 1 || o.Size != 0 || o.SHA256 != sha256Of(nil) {
		return errors.New(labelDir + ": want exactly one object, and an empty one")
	}
	parsed, err := parseLabel(o.Path)
	if err != nil {
		return fmt.Errorf("object %q: %w", o.Path, err)
	}

	m.label = parsed
	m.Objects = slices.DeleteFunc(m.Objects, func(other Object) bool { return other.Path == o.Path })
	return nil
}

// listed returns the objects as manifest.json lists them: sorted, and with the label's object.
func (m *Manifest) listed() []Object {
	if m.label.path == "" {
		return m.Objects
	}
	o := m.label.object()
	i, _ := slices.BinarySearchFunc(m.Objects, o, byPath)
	return slices.Insert(slices.Clone(m.Objects), i, o)
}
