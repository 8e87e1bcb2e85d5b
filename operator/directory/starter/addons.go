package starter

import (
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/operator/directory"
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
	Webhook        string   // a Service that needs a certificate in the chart's values
}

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
	},
	{
		Name:           "karpenter",
		Dirs:           []string{"30-karpenter", "31-karpenter-nodes"},
		ServiceAccount: "kube-system/karpenter",
		Role:           "karpenter",
		Variables:      []string{"create_karpenter_role", "tag_amis_for_karpenter"},
	},
	{
		Name: "network-policy",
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
type Added struct{ Written, Kept, Warnings []string }

// Add writes add-ons into a cluster's directory, and their roles into its cluster.yaml. It keeps each add-on's directory and each role
// that exists. cluster is the name to use if the file has none.
func Add(dir, cluster string, addons []Addon) (Added, error) {
	var done Added
	file := filepath.Join(dir, directory.ClusterFile)
	before, err := os.ReadFile(file)
	if err != nil {
		return done, err
	}
	settings := config.Resolve(config.Layer{Name: file, Data: before})
	if err := settings.Problems.Err(); err != nil {
		return done, err
	}

	roles := missingRoles(settings.Config, cluster, addons)
	after, err := withPodRoles(before, roles)
	if err != nil {
		return done, fmt.Errorf("%s: %w", file, err)
	}
	for _, a := range addons {
		if err := done.write(dir, a); err != nil {
			return done, err
		}
		done.warn(a, roles)
	}

	if len(roles) == 0 {
		return done, nil
	}
	done.Written = append(done.Written, "access.pods in "+directory.ClusterFile)
	return done, replace(file, after)
}

func missingRoles(c *config.Config, cluster string, addons []Addon) (roles []config.PodRole) {
	if c.Cluster != "" {
		cluster = c.Cluster
	}
	for _, a := range addons {
		has := slices.ContainsFunc(c.Access.Pods, func(p config.PodRole) bool { return p.ServiceAccount == a.ServiceAccount })
		if a.ServiceAccount != "" && !has {
			roles = append(roles, config.PodRole{ServiceAccount: a.ServiceAccount, Role: cluster + "-" + a.Role})
		}
	}
	return roles
}

// warn names what speaks against an add-on that has been written. roles are those that cluster.yaml has lacked.
func (done *Added) warn(a Addon, roles []config.PodRole) {
	i := slices.IndexFunc(roles, func(p config.PodRole) bool { return p.ServiceAccount == a.ServiceAccount })
	fresh := path.Join("addons", a.Dirs[0])
	switch {
	case i < 0 && a.ServiceAccount != "" && slices.Contains(done.Written, fresh):
		done.Warnings = append(done.Warnings, fmt.Sprintf("access.pods had %s already: if the cluster runs that program, %s would take it over, "+
			"so compare the values before you publish", a.ServiceAccount, fresh))
	case i >= 0 && strings.Contains(roles[i].Role, "."):
		done.Warnings = append(done.Warnings, fmt.Sprintf("the Terraform module makes no role with dots, such as %s: "+
			"begin it with the module's `name` in access.pods", roles[i].Role))
	}
}

// write copies an add-on's directories. It also makes the webhook's certificate if the add-on's chart lacks that.
func (done *Added) write(dir string, a Addon) error {
	for _, name := range a.Dirs {
		name = path.Join("addons", name)
		to := filepath.Join(dir, filepath.FromSlash(name))
		if _, err := os.Lstat(to); err == nil {
			done.Kept = append(done.Kept, name)
			continue
		}

		from, err := fs.Sub(files, name)
		if err == nil {
			err = os.CopyFS(to, from)
		}
		if err != nil {
			return fmt.Errorf("%s: %w; delete it, and try again", to, err)
		}
		done.Written = append(done.Written, name)
	}

	name := path.Join("addons", a.Dirs[0], webhookValues)
	to := filepath.Join(dir, filepath.FromSlash(name))
	release, _ := os.ReadFile(filepath.Join(filepath.Dir(to), "helm.yaml")) // a directory without one is somebody's own
	if _, err := os.Lstat(to); err == nil || a.Webhook == "" || !strings.Contains(string(release), "chart: ") {
		return nil
	}
	done.Written = append(done.Written, name)
	return writeWebhookValues(to, a.Webhook)
}
