package starter

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/operator/directory"
	"rekindle/operator/directory/repository"
)

//go:embed addons
var files embed.FS

// Addon is a program of another project, in the version and with the settings that `make test-ecosystem` runs.
//
// To add one, put its files below addons/ here, and add a row to Addons.
type Addon struct {
	Name string
	Dirs []string // below addons/

	ServiceAccount string   // gets Role; "" if it does not call AWS
	Role           string   // follows the cluster's name and a dash
	Variables      []string // of the Terraform module: the first creates Role

	Webhook string // a Service that needs a certificate in the values of Chart
	Chart   string
}

const networkPolicy = "network-policy"

// Addons are those that `rekindle init --with` writes.
var Addons = []Addon{
	{
		Name:           "ebs",
		Dirs:           []string{"10-ebs"},
		ServiceAccount: "kube-system/ebs-csi-controller-sa",
		Role:           "ebs-csi-driver",
		Variables:      []string{"create_ebs_csi_driver_role"},
	},
	{
		Name:           "load-balancers",
		Dirs:           []string{"20-load-balancers"},
		ServiceAccount: "kube-system/aws-load-balancer-controller",
		Role:           "load-balancer-controller",
		Variables:      []string{"create_load_balancer_controller_role"},
		Webhook:        "aws-load-balancer-webhook-service.kube-system.svc",
		Chart:          "aws-load-balancer-controller",
	},
	{
		Name:           "karpenter",
		Dirs:           []string{"30-karpenter", "31-karpenter-nodes"},
		ServiceAccount: "kube-system/karpenter",
		Role:           "karpenter",
		Variables:      []string{"create_karpenter_role", "tag_amis_for_karpenter"},
	},
	{
		Name: networkPolicy,
		Dirs: []string{"05-network-policy"},
	},
}

// Names returns the names of all Addons.
func Names() (names []string) {
	for _, a := range Addons {
		names = append(names, a.Name)
	}
	return names
}

// Find returns the add-ons with these names, each once.
func Find(names []string) ([]Addon, error) {
	names = slices.Clone(names)
	for i, name := range names {
		names[i] = strings.ToLower(strings.TrimSpace(name))
		if names[i] != "" && !slices.Contains(Names(), names[i]) {
			return nil, fmt.Errorf("there is no add-on %q: choose among %s", name, strings.Join(Names(), ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(Addons), func(a Addon) bool { return !slices.Contains(names, a.Name) }), nil
}

// Added is what Add has done. Its paths are below the cluster's directory.
type Added struct {
	Written, Kept, Warnings []string
	Roles                   map[string]string // as access.pods has them now, by ServiceAccount
}

// Add writes add-ons into a cluster's directory, and their roles into its cluster.yaml. It keeps each add-on and each role
// that exists. cluster may be "": the name is then the file's, or else the directory's.
func Add(dir, cluster string, addons []Addon) (Added, error) {
	done := Added{Roles: map[string]string{}}
	file := filepath.Join(dir, directory.ClusterFile)
	before, err := os.ReadFile(file)
	if err != nil {
		return done, err
	}
	merged, _ := repository.Include(config.Layer{Name: file, Data: before})
	settings := config.Resolve(merged)
	if err := settings.Problems.Err(); err != nil {
		return done, err
	}

	named := cmp.Or(settings.Config.Cluster, cluster, NameOf(dir))
	if cluster != "" && cluster != named {
		return done, fmt.Errorf("%s is of the cluster %s: leave out --cluster", file, named)
	}

	roles := missingRoles(settings.Config, named, addons)
	for _, p := range slices.Concat(settings.Config.Access.Pods, roles) {
		done.Roles[p.ServiceAccount] = p.Role
	}
	after, err := withPodRoles(before, roles)
	if err != nil {
		return done, fmt.Errorf("%s: %w", file, err)
	}
	for _, a := range addons {
		if err := done.write(dir, a); err != nil {
			return done, err
		}
		done.warn(a, settings.Config, roles)
	}

	if len(roles) == 0 {
		return done, nil
	}
	done.Written = append(done.Written, "access.pods in "+directory.ClusterFile)
	return done, replace(file, after)
}

// NameOf returns the name that a cluster gets from its directory.
func NameOf(dir string) string {
	if whole, err := filepath.Abs(dir); err == nil {
		dir = whole
	}
	return strings.ToLower(filepath.Base(dir))
}

func missingRoles(c *config.Config, cluster string, addons []Addon) (roles []config.PodRole) {
	for _, a := range addons {
		has := slices.ContainsFunc(c.Access.Pods, func(p config.PodRole) bool { return p.ServiceAccount == a.ServiceAccount })
		if a.ServiceAccount != "" && !has {
			roles = append(roles, config.PodRole{ServiceAccount: a.ServiceAccount, Role: cluster + "-" + a.Role})
		}
	}
	return roles
}

// warn names what speaks against an add-on that has been written. roles are those that cluster.yaml has lacked.
func (done *Added) warn(a Addon, c *config.Config, roles []config.PodRole) {
	i := slices.IndexFunc(roles, func(p config.PodRole) bool { return p.ServiceAccount == a.ServiceAccount })
	fresh := path.Join("addons", a.Dirs[0])
	switch {
	case a.Name == networkPolicy && c.Network.Mode == "none" && slices.Contains(done.Written, fresh):
		done.Warnings = append(done.Warnings, "the cluster has another network plugin: if that enforces policies itself, delete "+fresh)
	case i < 0 && a.ServiceAccount != "" && slices.Contains(done.Written, fresh):
		done.Warnings = append(done.Warnings, fmt.Sprintf("access.pods had %s already: if the cluster runs that program, %s would take it over, "+
			"so compare the values before you publish", a.ServiceAccount, fresh))
	case i >= 0 && strings.Contains(roles[i].Role, "."):
		done.Warnings = append(done.Warnings, fmt.Sprintf("the Terraform module makes no role with dots, such as %s: "+
			"begin it with the module's `name` in access.pods", roles[i].Role))
	}
}

// write copies an add-on's directories, unless one of them is in use: the others might not fit it. It also makes the webhook's
// certificate if the add-on's chart lacks that.
func (done *Added) write(dir string, a Addon) error {
	var names, used []string
	for _, name := range a.Dirs {
		name = path.Join("addons", name)
		names = append(names, name)
		if isInUse(filepath.Join(dir, name)) {
			used = append(used, name)
		}
	}

	done.Kept = append(done.Kept, used...)
	if len(used) == 0 {
		if err := copyDirs(dir, names); err != nil {
			return err
		}
		done.Written = append(done.Written, names...)
	}

	name := path.Join(names[0], webhookValues)
	to := filepath.Join(dir, name)
	release, _ := os.ReadFile(filepath.Join(dir, names[0], "helm.yaml")) // a directory without one is somebody's own
	isOurs := a.Webhook != "" && strings.Contains(string(release), "chart: "+a.Chart)
	if _, err := os.Lstat(to); err == nil || !isOurs {
		return nil
	}
	done.Written = append(done.Written, name)
	done.Warnings = append(done.Warnings, name+" has a private key: keep it as you keep secrets")
	return writeWebhookValues(to, a.Webhook)
}

// isInUse reports whether a path has anything but the webhook's values, which git may have ignored and left behind.
func isInUse(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != webhookValues })
}

// copyDirs writes all files of the directories, or none. They are complete in a hidden directory before the first one is moved.
func copyDirs(dir string, names []string) (err error) {
	staged, err := os.MkdirTemp(dir, ".init-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(staged)) }()

	for _, name := range names {
		from, err := fs.Sub(files, name)
		if err == nil {
			err = os.CopyFS(filepath.Join(staged, name), from)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}

	for _, name := range names {
		entries, err := fs.ReadDir(files, name)
		err = errors.Join(err, os.MkdirAll(filepath.Join(dir, name), 0o755)) // it may have the webhook's values
		for _, entry := range entries {
			err = cmp.Or(err, os.Rename(filepath.Join(staged, name, entry.Name()), filepath.Join(dir, name, entry.Name())))
		}
		if err != nil {
			return fmt.Errorf("%w; delete %s, and try again", err, strings.Join(names, " and "))
		}
	}
	return nil
}
