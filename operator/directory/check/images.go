package check

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"

	"rekindle/agent/config"
	"rekindle/agent/images/catalog"
	"rekindle/internal/human"
	"rekindle/operator/directory/imageref"
)

// missingImages warns of images that nodes have to pull from a registry, in a directory that has others.
func (c *checker) missingImages() {
	settings := c.Config("", "").Readable
	if len(c.Images) > 0 && !c.Config("minion", "").Readable.Images.OnDemand {
		c.warnOfImages(catalog.Dir, "has images, but minions do not pull from it", "set `images: {onDemand: true}`")
	}
	for _, name := range slices.Sorted(maps.Keys(c.Images)) {
		if flaw, remedy := c.Images[name].Flaw(c.Arches()); flaw != "" {
			c.warnOfImages(catalog.Dir, name+" "+human.OneLine(flaw), remedy)
		}
	}
	if settings.Kubernetes.Version == "" {
		return
	}

	for _, arch := range c.arches {
		archives := map[string]bool{}
		for _, name := range c.Below("images/linux/" + arch) {
			archives[path.Base(name)] = true
		}

		var unarchived, unserved []string
		for _, ref := range c.images[arch] {
			needed := ref.Certainty == imageref.Container && cmp.Or(ref.Arch, arch) == arch && !imageref.Matches(settings.Images.Skip, ref.Name)
			switch {
			case !needed || archives[imageref.Archive(ref.Name)]:
			case !settings.Images.OnDemand || ref.Boots:
				unarchived = append(unarchived, ref.Name)
			case !c.serves(ref.Name, arch):
				unserved = append(unserved, ref.Name)
			}
		}

		remedy := "run `" + human.Command("mirror", c.Name) + "`, unless nodes can pull them or another archive has them"
		if len(archives) > 0 && len(unarchived) > 0 {
			c.warnOfImages("images/linux/"+arch, "has no archive named after "+someOf(unarchived), remedy)
		}
		if len(archives)+len(c.Images) > 0 && len(unserved) > 0 {
			c.warnOfImages(catalog.Dir, "lacks "+someOf(unserved)+" for "+arch, remedy)
		}
	}
}

// serves reports whether nodes can pull an image from the store. A digest may be that of any image of its repository.
func (c *checker) serves(name, arch string) bool {
	_, pinned, isPinned := strings.Cut(name, "@")
	if !isPinned {
		return c.Images[name].RunsOn(arch)
	}
	for other, image := range c.Images {
		if image.Blobs[digest.Digest(pinned)] > 0 && catalog.Repository(other) == catalog.Repository(name) {
			return image.RunsOn(arch)
		}
	}
	return false
}

func (c *checker) warnOfImages(dir, message, remedy string) {
	c.add(Finding{Problem: config.Problem{File: c.Place(dir), Warning: true, Message: message, Remedy: remedy}})
}

func someOf(names []string) string {
	slices.Sort(names)
	return human.Shorten(strings.Join(slices.Compact(names), ", "), 300, "...")
}
