package check

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/operator/directory/imageref"
	"rekindle/operator/directory/offline"
)

// addons reads the add-ons as a master does, one object at a time.
func (c *checker) addons() {
	for _, name := range c.Below(addons.StoreDir) {
		if !objects.IsManifest(name) && !notes.MatchString(path.Base(name)) {
			c.add(Finding{Problem: config.Problem{File: c.Place(name), Message: "is not applied", Warning: true,
				Remedy: "end its name in .yaml, .yml or .json; put a values.yaml beside a chart"}})
		}
	}

	read, defined := c.AddonReader(c.arches[0]), map[string]string{}
	mode, api := c.Config("", "").Readable.Network.Mode, c.API()
	for _, name := range c.Addons() {
		text, err := read(name)
		if err != nil {
			c.addonError(err)
			continue
		}

		before := c.Objects
		for o, err := range objects.All(c.Place(name), []byte(text)) {
			if err != nil {
				c.addonError(err)
				continue
			}
			c.refused(o, api)
			c.object(o, defined, mode)
			c.encodedPlaceholders(o, text)
			refs := imageref.In([]objects.Object{o})
			for _, arch := range c.arches {
				c.images[arch] = append(c.images[arch], refs...)
			}
		}
		c.misread(name, text, c.Objects > before)
	}
}

func (c *checker) addonError(err error) {
	for _, one := range offline.Unjoin(err) {
		c.add(Finding{Problem: positioned(one.Error()), Doubtful: isUndefined(one.Error())})
	}
}

// object checks one object. defined has the place of each earlier one.
func (c *checker) object(o objects.Object, defined map[string]string, mode string) {
	if o.Hook().Exists() {
		return // charts use one name for the hooks of several events
	}
	c.Objects++
	at := config.Problem{File: o.File, Line: o.Line, Column: 1}

	id := o.GroupVersionKind().Group + " " + objects.Name(o.GetKind(), cmp.Or(o.GetNamespace(), "default"), o.GetName())
	if first, twice := defined[id]; twice {
		at.Message, at.Remedy = fmt.Sprintf("%s is also defined in %s", o, first), "keep one of them"
		c.add(Finding{Problem: at})
		return
	}
	defined[id] = o.At()

	if o.GetKind() == "DaemonSet" && mode == "auto" && strings.Contains(fmt.Sprint(o.Object["spec"]), "path:/etc/cni/net.d") {
		at.Message, at.Warning = fmt.Sprintf("%s installs a CNI plugin, and a new cluster also gets the agent's pod network", o), true
		at.Remedy = "set network.mode: none if it is the pod network, and otherwise vpc or overlay"
		c.add(Finding{Problem: at})
	}
}
