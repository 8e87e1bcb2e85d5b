package plan

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"rekindle/roles"
)

// ImagesDir receives the archives that rekindle-images.service imports.
const ImagesDir = "/var/lib/rekindle/images"

// NoManifest is the prefix of the warning in a plan made without access to a store.
const NoManifest = "planned without the store's manifest"

// assets adds the role's assets that the manifest lists.
func (m *maker) assets() {
	skipped := 0
	for _, a := range m.in.Role.Assets {
		where := "role " + m.in.Role.Name + ": asset " + a.Key()
		m.render.roleAssets[a.Key()] = true
		before := len(m.errs)
		wanted, object, mode := m.when(where, a.When), m.text(where, a.Object), m.mode(where, cmp.Or(a.Mode, "0755"))
		if !wanted || len(m.errs) > before {
			continue
		}
		if a.Unpack {
			mode = 0 // keep the modes in the archive
		}
		found := m.resolveAsset(object, a)
		if found == nil && a.Optional && !m.hasManifest() {
			skipped++
		}
		for _, asset := range found {
			asset.Mode = mode
			m.render.plannedAssets[a.Key()] = true
			if m.hasImage(asset) {
				continue
			}
			m.plan.Assets = append(m.plan.Assets, asset)
			if path.Dir(asset.Path) == ImagesDir {
				m.data.Images = append(m.data.Images, asset.Path)
			}
		}
	}
	slices.Sort(m.data.Images)
	if len(m.missing) > 0 {
		m.fail(problem("manifest", "the role needs content that is not published: %s; add it to the directory that you publish and run "+
			"`rekindle publish DIR STORE`", strings.Join(m.missing, ", ")))
	}
	if skipped > 0 {
		m.warn(NoManifest+": digests are not known, and %d optional assets are left out", skipped)
	}
}

// hasImage reports whether the plan has the same archive already. An image moves between the folder for all nodes and a role's when
// roles change their versions, and both copies stay until `mirror --prune`.
func (m *maker) hasImage(asset Asset) bool {
	same := func(other Asset) bool { return other.Path == asset.Path && other.SHA256 == asset.SHA256 }
	return path.Dir(asset.Path) == ImagesDir && slices.ContainsFunc(m.plan.Assets, same)
}

// hasManifest reports whether the store's contents are known.
func (m *maker) hasManifest() bool { return len(m.in.Manifest) > 0 }

// resolveAsset returns the objects that an asset matches.
func (m *maker) resolveAsset(object string, a roles.Asset) []Asset {
	if strings.Contains(path.Base(object), "*") {
		var all []Asset
		for _, name := range keys(m.in.Manifest) {
			if ok, err := path.Match(object, name); ok && err == nil && !(path.Clean(a.Path) == ImagesDir && m.isImageMetadata(name)) {
				all = append(all, Asset{Object: name, SHA256: m.in.Manifest[name], Path: path.Join(a.Path, path.Base(name))})
			}
		}
		if len(all) == 0 && !a.Optional && m.hasManifest() {
			m.missing = append(m.missing, object)
		}
		return all
	}
	sum, ok := m.in.Manifest[object]
	if !ok && a.Optional {
		return nil
	}
	if !ok && m.hasManifest() {
		m.missing = append(m.missing, object)
		return nil
	}
	return []Asset{{Object: object, SHA256: sum, Path: a.Path, Unpack: a.Unpack, Shared: a.Shared}}
}

// isImageMetadata reports whether object only accompanies the image archives: a hidden file, such as macOS's "._" files, or an archive's
// checksum or signature.
func (m *maker) isImageMetadata(object string) bool {
	if strings.HasPrefix(path.Base(object), ".") {
		return true
	}
	ext := path.Ext(object)
	_, archive := m.in.Manifest[strings.TrimSuffix(object, ext)]
	return archive && slices.Contains([]string{".sha256", ".sha512", ".md5", ".asc", ".sig"}, ext)
}
