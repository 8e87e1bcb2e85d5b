package mirror

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/images"
	"rekindle/operator/directory/imageref"
)

// usage is what is known about the uses of one image.
type usage struct {
	imageref.Ref          // its most certain use
	roles        []string // anyRole for all
	boots        bool     // in any of its uses
}

// anyRole stands for all roles: add-ons may run anywhere.
const anyRole = ""

// The region and the account of the node that templates are rendered for, unless the real ones are known.
const (
	unknownRegion  = "unknown-region-1"
	unknownAccount = "000000000000"
)

// addImages records uses of images by a role's nodes.
func (r *requirements) addImages(role string, refs []imageref.Ref) {
	for _, ref := range refs {
		if cmp.Or(ref.Arch, r.arch) != r.arch || imageref.Matches(r.settings.Skip, ref.Name) {
			continue
		}
		u := r.images[ref.Name]
		if u == nil {
			u = &usage{Ref: ref}
			r.images[ref.Name] = u
		}
		if ref.Certainty > u.Certainty || ref.Pulled && !u.Pulled {
			u.Ref = ref
		}

		u.boots = u.boots || ref.Boots && ref.Certainty > imageref.Text

		user := role
		if ref.AnyRole {
			user = anyRole
		}
		if ref.Certainty > imageref.Text && !slices.Contains(u.roles, user) {
			u.roles = append(u.roles, user)
		}
	}
}

// addAddons adds the images of the add-ons, and the operator's further ones.
func (r *requirements) addAddons() error {
	var errs []error
	read := r.content.AddonReader(r.arch)
	for _, name := range r.content.Addons() {
		text, err := read(name)
		var all []objects.Object
		if err == nil {
			all, err = objects.Read(name, []byte(text))
		}
		r.addImages(anyRole, imageref.In(all))
		errs = append(errs, err)
	}

	for _, name := range r.settings.Extra {
		r.addImages(anyRole, []imageref.Ref{{Name: images.FullName(name), At: "images.extra", Certainty: imageref.Container}})
	}
	return errors.Join(errs...)
}

// imageItems returns the images for the store's registry, and the archives: one shared by all nodes, or one for each role that runs it.
func (r *requirements) imageItems() (all []*item, err error) {
	taken := map[string]bool{}
	for _, name := range sortedKeys(r.images) {
		u := r.images[name]
		switch {
		case u.Certainty == imageref.Text:
			r.noteNotGathered(fmt.Sprintf("%s names %s outside of a container: list it in images.extra if a pod runs it, or else in images.skip", u.At, name))
			continue
		case strings.Contains(name, unknownRegion):
			return nil, fmt.Errorf("%s: an image's name depends on the region: give --region, or set aws.region", u.At)
		case strings.Contains(name, unknownAccount):
			return nil, fmt.Errorf("%s: an image's name depends on the account: give --account", u.At)
		case u.Pulled && !r.settings.OnDemand:
			r.notice(fmt.Sprintf("%s: %s is pulled at every start, so it needs its registry: set imagePullPolicy: IfNotPresent, or images.onDemand", u.At, name))
		case u.Moves():
			r.notice(fmt.Sprintf("%s: %s is frozen at the digest in mirror.lock, for every pod: --update takes the newest, and images.skip "+
				"leaves it to its registry", u.At, name))
		}

		file := imageref.Archive(name)
		if taken[file] {
			file = fmt.Sprintf("%.4x_%s", sha256.Sum256([]byte(name)), file)
		}
		taken[file] = true
		if r.settings.OnDemand && (u.Pulled || slices.Contains(u.roles, anyRole)) { // AlwaysPullImages applies to all but static pods
			all = append(all, &item{Item: Item{Path: servedPath(r.arch, file), From: name}, arch: r.arch, guessed: u.Certainty == imageref.Field})
		}
		if r.settings.OnDemand && !u.boots {
			continue
		}
		if slices.Contains(u.roles, anyRole) || len(u.roles) == len(r.pods) {
			u.roles = []string{anyRole}
		}
		for _, role := range u.roles {
			all = append(all, &item{Item: Item{Path: path.Join("images/linux", r.arch, role, file), From: name}, arch: r.arch, guessed: u.Certainty == imageref.Field})
		}
	}
	return all, nil
}
