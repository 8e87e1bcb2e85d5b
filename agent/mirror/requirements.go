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

// want lists the items that the roles need, for each architecture.
func (o *Options) want(asked *config.Config, before *Lock) (all []*item, err error) {
	there, err := o.existingFiles()
	if err != nil {
		return nil, err
	}
	versions, err := o.versions(asked.Kubernetes.Version, asked.Etcd.Version, before)
	if err != nil {
		return nil, err
	}
	for _, arch := range o.Arches {
		w := requirements{o: o, existing: there, objects: map[string][]program{}, images: map[string][]string{}, arch: arch}
		for _, p := range catalog {
			for _, version := range versions[p.name] {
				if at := p.at(version, arch); !slices.Contains(there, at.object) || before.has(at.object) {
					w.objects[at.object] = append(w.objects[at.object], at)
				}
			}
		}
		found, err := w.items()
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

func (w *requirements) items() (all []*item, err error) {
	names := w.o.Roles
	if len(names) == 0 {
		if names, err = roles.List(roles.Builtin(), w.o.overlay()); err != nil {
			return nil, err
		}
	}
	taken := map[string]bool{}
	for _, role := range names {
		if err := w.role(role, taken); err != nil {
			return nil, fmt.Errorf("role %s: %w", role, err)
		}
	}
	for object, from := range w.objects {
		if taken[object] {
			all = append(all, &item{Item: Item{Path: object}, programs: from})
		}
	}
	if !w.o.NoImages {
		for name, users := range w.images {
			all = append(all, w.image(name, users)...)
		}
	}
	slices.SortFunc(all, func(a, b *item) int { return strings.Compare(a.Path, b.Path) })
	return all, nil
}

// role adds the files and images that a role needs.
func (w *requirements) role(role string, taken map[string]bool) error {
	manifest := &assets.Manifest{}
	for object := range w.objects {
		manifest.Objects = append(manifest.Objects, assets.Object{Path: object})
	}
	for _, name := range w.existing {
		manifest.Objects = append(manifest.Objects, assets.Object{Path: name})
	}
	seen := offline.Example()
	seen.Machine.Arch = w.arch
	_, in, err := offline.Offline{Layers: w.o.Layers, Facts: seen, Role: role, Overlay: w.o.overlay(), Manifest: manifest}.Input()
	if err != nil {
		return err
	}
	node, err := plan.Make(in)
	if err != nil {
		return err
	}
	for _, asset := range node.Assets {
		taken[asset.Object] = true
	}
	if !slices.ContainsFunc(node.Units, func(u plan.Unit) bool { return u.Name == "kubelet.service" }) {
		return nil
	}
	w.pods = append(w.pods, role)
	w.use(role, in.Config.Containerd.SandboxImage)
	var errs []error
	for _, f := range node.Files {
		switch {
		case path.Dir(f.Path) == "/etc/kubernetes/manifests":
			errs = append(errs, w.read(role, f.Path, f.Content))
		case strings.HasPrefix(f.Path, addons.Builtin+"/"):
			errs = append(errs, w.read(anyRole, f.Path, f.Content))
		}
	}
	return errors.Join(append(errs, w.addons(in))...)
}

// addons adds the images of the add-ons in the directory.
func (w *requirements) addons(in plan.Input) error {
	var errs []error
	for _, name := range w.existing {
		if !strings.HasPrefix(name, addons.StoreDir+"/") || !objects.IsManifest(name) {
			continue
		}
		data, err := fs.ReadFile(os.DirFS(w.o.Dir), name)
		text := string(data)
		if err == nil && strings.HasSuffix(name, ".tmpl") {
			text, err = plan.Render(in, name, text)
		}
		if err == nil {
			err = w.read(anyRole, name, text)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// read adds the images of a file with Kubernetes objects.
func (w *requirements) read(role, name, text string) error {
	found, err := objects.Read(name, []byte(text))
	for _, o := range found {
		for _, image := range containerImages(o.Object) {
			w.use(role, image)
		}
	}
	return err
}

func (w *requirements) use(role, image string) {
	if name := images.FullName(image); !slices.Contains(w.images[name], role) {
		w.images[name] = append(w.images[name], role)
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
func (w *requirements) image(name string, users []string) (all []*item) {
	file := strings.NewReplacer("/", "_", ":", "_", "@", "_").Replace(name) + ".tar"
	if slices.Contains(users, anyRole) || len(users) == len(w.pods) {
		users = []string{""}
	}
	for _, role := range users {
		all = append(all, &item{Item: Item{Path: path.Join("images/linux", w.arch, role, file), From: name}, arch: w.arch})
	}
	return all
}
