package directory

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/internal/human"
)

// PrintAddons writes the rendered add-ons at or below a path, or all of them for "". A single file has no heading, so that its line
// numbers are those of the findings.
func (c Content) PrintAddons(w io.Writer, only string) error {
	wanted := filepath.ToSlash(filepath.Clean(only))
	names := slices.DeleteFunc(c.Addons(), func(name string) bool {
		spellings := []string{name, filepath.ToSlash(c.Place(name)), strings.TrimPrefix(name, addons.StoreDir+"/")}
		return only != "" && !slices.ContainsFunc(spellings, func(s string) bool { return isBelow(s+"/", wanted) })
	})
	if len(names) == 0 && only != "" {
		return fmt.Errorf("%s has no add-on %s, only: %s", c.Name, only, human.Shorten(strings.Join(c.Addons(), ", "), 500, "..."))
	}

	read := c.AddonReader(c.Arches()[0])
	for _, name := range names {
		text, err := read(name)
		if err != nil {
			return err
		}
		if len(names) > 1 {
			fmt.Fprintf(w, "---\n# %s\n", human.OneLine(name))
		}
		fmt.Fprintln(w, strings.TrimSuffix(string(objects.ToUTF8([]byte(text))), "\n"))
	}
	return nil
}
