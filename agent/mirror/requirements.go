package mirror

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"rekindle/agent/addons"
	"rekindle/agent/addons/objects"
	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/images"
	"rekindle/agent/offline"
	"rekindle/agent/plan"
	"rekindle/roles"
)

// requirements collects the files and images that a cluster's nodes need.
type requirements struct {
	o        *Options
	existing []string             // files in the directory
	objects  map[string][]program // candidate sources by store path, preferred version first
	images   map[string][]string  // roles that run an image, by its name; anyRole for all
	pods     []string             // roles whose nodes run pods
	arch     string
}

// anyRole stands for all roles: add-ons may run anywhere.
const anyRole = ""

// requiredItems lists the items that the roles need, for each architecture.
func (o *Options) requiredItems(cfg *config.Config, before *Lock) (all []*item, err error) {
	existing, err := o.existingFiles()
	if err != nil {
		return nil, err
	}
	versions, err := o.versions(cfg.Kubernetes.Version, cfg.Etcd.Version, before)
	if err != nil {
		return nil, err
	}
	for _, arch := range o.Arches {
		r := requirements{o: o, existing: existing, objects: map[string][]program{}, images: map[string][]string{}, arch: arch}
		for _, p := range catalog {
			for _, version := range versions[p.name] {
				if at := p.at(version, arch); !slices.Contains(existing, at.object) || before.has(at.object) {
					r.objects[at.object] = append(r.objects[at.object], at)
				}
			}
		}
		found, err := r.items()
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// existingFiles lists the files in the directory. Programs that the operator added are left alone.
func (o *Options) existingFiles() (names []string, err error) {
	err = fs.WalkDir(os.DirFS(o.Dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && name == assets.MirrorDir {
			return fs.SkipDir
		}
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	})
	return names, err
}

func (r *requirements) items() (all []*item, err error) {
	names := r.o.Roles
	if len(names) == 0 {
		if names, err = roles.List(roles.Builtin(), r.o.overlay()); err != nil {
			return nil, err
		}
	}
	needed := map[string]bool{}
	for _, role := range names {
		if err := r.addRole(role, needed); err != nil {
			return nil, fmt.Errorf("role %s: %w", role, err)
		}
	}
	for object, from := range r.objects {
		if needed[object] {
			all = append(all, &item{Item: Item{Path: object}, programs: from})
		}
	}
	if !r.o.NoImages {
		for name, users := range r.images {
			all = append(all, r.image(name, users)...)
		}
	}
	slices.SortFunc(all, func(a, b *item) int { return strings.Compare(a.Path, b.Path) })
	return all, nil
}

// addRole adds the files and images that a role needs.
func (r *requirements) addRole(role string, needed map[string]bool) error {
	manifest := &assets.Manifest{}
	for object := range r.objects {
		manifest.Objects = append(manifest.Objects, assets.Object{Path: object})
	}
	for _, name := range r.existing {
		manifest.Objects = append(manifest.Objects, assets.Object{Path: name})
	}
	facts := offline.Example()
	facts.Machine.Arch = r.arch
	_, in, err := offline.Files{Layers: r.o.Layers, Facts: facts, Role: role, Overlay: r.o.overlay(), Manifest: manifest}.Input()
	if err != nil {
		return err
	}
	node, err := plan.Make(in)
	if err != nil {
		return err
	}
	for _, asset := range node.Assets {
		needed[asset.Object] = true
	}
	if !slices.ContainsFunc(node.Units, func(u plan.Unit) bool { return u.Name == "kubelet.service" }) {
		return nil
	}
	r.pods = append(r.pods, role)
	r.addImage(role, in.Config.Containerd.SandboxImage)
	var errs []error
	for _, f := range node.Files {
		switch {
		case path.Dir(f.Path) == "/etc/kubernetes/manifests":
			errs = append(errs, r.addImagesOf(role, f.Path, f.Content))
		case strings.HasPrefix(f.Path, addons.Builtin+"/"):
			errs = append(errs, r.addImagesOf(anyRole, f.Path, f.Content))
		}
	}
	return errors.Join(append(errs, r.addAddons(in))...)
}

// addAddons adds the images of the add-ons in the directory.
func (r *requirements) addAddons(in plan.Input) error {
	var errs []error
	for _, name := range r.existing {
		if !strings.HasPrefix(name, addons.StoreDir+"/") || !objects.IsManifest(name) {
			continue
		}
		data, err := fs.ReadFile(os.DirFS(r.o.Dir), name)
		text := string(data)
		if err == nil && strings.HasSuffix(name, ".tmpl") {
			text, err = plan.Render(in, name, text)
		}
		if err == nil {
			err = r.addImagesOf(anyRole, name, text)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// addImagesOf adds the images of a file with Kubernetes objects.
func (r *requirements) addImagesOf(role, name, text string) error {
	found, err := objects.Read(name, []byte(text))
	for _, o := range found {
		for _, image := range containerImages(o.Object) {
			r.addImage(role, image)
		}
	}
	return err
}

func (r *requirements) addImage(role, image string) {
	if name := images.FullName(image); !slices.Contains(r.images[name], role) {
		r.images[name] = append(r.images[name], role)
	}
}

// containerImages returns the container and volume images in an object, however deeply the pod spec is nested.
func containerImages(value any) (names []string) {
	switch value := value.(type) {
	case []any:
		for _, v := range value {
			names = append(names, containerImages(v)...)
		}
	case map[string]any:
		for key, v := range value {
			names = append(names, containerImages(v)...)
			containers, _ := v.([]any)
			for _, c := range containers {
				if c, ok := c.(map[string]any); ok && slices.Contains([]string{"containers", "initContainers", "volumes"}, key) {
					names = append(names, imageOf(c["image"])...)
				}
			}
		}
	}
	return names
}

// imageOf returns the image of a container or a volume.
func imageOf(value any) []string {
	if volume, ok := value.(map[string]any); ok {
		value = volume["reference"]
	}
	if name, ok := value.(string); ok && name != "" {
		return []string{name}
	}
	return nil
}

// image returns the items for an image's archive: one shared by all nodes, or one for each role that runs it.
func (r *requirements) image(name string, users []string) (all []*item) {
	file := strings.NewReplacer("/", "_", ":", "_", "@", "_").Replace(name) + ".tar"
	if slices.Contains(users, anyRole) || len(users) == len(r.pods) {
		users = []string{""}
	}
	for _, role := range users {
		all = append(all, &item{Item: Item{Path: path.Join("images/linux", r.arch, role, file), From: name}, arch: r.arch})
	}
	return all
}
