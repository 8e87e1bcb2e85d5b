// Package groups gives the Auto Scaling groups of test clusters the lifecycle hooks and health checks of the Terraform module.
package groups

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"rekindle/test/fake/cloud"
)

// Settings say how a cluster's groups differ from the module's defaults. The zero value has its hooks, in an EC2 that takes no time.
type Settings struct {
	// Replace is the module's replace_unhealthy_nodes: user-data sets health.mode to replace, and the groups get that mode's checks.
	Replace bool
	// Delays multiplies cloud.Typical and the module's grace period: 1 is as slow as AWS. The hooks' timeouts are never scaled.
	Delays float64
	// WithoutModule leaves groups and their user-data as they are given: without hooks, and with only EC2's checks.
	WithoutModule bool
}

// CloudDelays returns the delays of the region.
func (s Settings) CloudDelays() cloud.Delays { return cloud.Typical.Scaled(s.Delays) }

// Create creates a group with the module's hooks and health checks. See Template for its user-data.
func (s Settings) Create(c *cloud.Cloud, spec cloud.GroupSpec) error {
	if s.WithoutModule {
		return c.CreateGroup(spec)
	}
	m, err := readModule()
	if err != nil {
		return err
	}

	for _, setting := range slices.Sorted(maps.Keys(m.Hooks)) {
		h := m.Hooks[setting]
		spec.Hooks = append(spec.Hooks, cloud.Hook{
			Name: h.Name, Transition: h.Transition, Default: h.Result, Heartbeat: time.Duration(h.Timeout) * time.Second,
		})
	}
	spec.HealthChecks = m.HealthChecks.Repair
	if s.Replace && spec.Name == "master" { // pools go without the EBS check
		spec.HealthChecks = m.HealthChecks.Replace
	}
	spec.GracePeriod = time.Duration(s.Delays * float64(m.GracePeriod) * float64(time.Second))
	spec.Template = s.template(m, spec.Template)
	return c.CreateGroup(spec)
}

// Template returns a launch template whose user-data also has the module's settings. That user-data must be YAML in block style,
// without the key lifecycle, and with Replace without the key health. Their other fields belong in cluster.yaml.
func (s Settings) Template(template cloud.InstanceSpec) (cloud.InstanceSpec, error) {
	if s.WithoutModule {
		return template, nil
	}
	m, err := readModule()
	return s.template(m, template), err
}

func (s Settings) template(m module, template cloud.InstanceSpec) cloud.InstanceSpec {
	var hooks []string
	for _, setting := range slices.Sorted(maps.Keys(m.Hooks)) {
		hooks = append(hooks, setting+": "+m.Hooks[setting].Name)
	}

	given := strings.TrimSuffix(string(template.UserData), "\n")
	template.UserData = fmt.Appendf(nil, "%s\nlifecycle: {%s}\n", given, strings.Join(hooks, ", "))
	if s.Replace {
		template.UserData = append(template.UserData, "health: {mode: replace}\n"...)
	}
	return template
}

// shortestWarmup is the least time that a refresh leaves between two steps. It is for regions without delays.
const shortestWarmup = 5 * time.Second

// Refresh returns the module's preferences for a group. Delays scales the warm-up. endsFirst is for a master with etcd's volume.
func (s Settings) Refresh(group string, endsFirst bool) (cloud.Refresh, error) {
	m, err := readModule()
	seconds := m.Refresh.PoolWarmup
	if group == "master" {
		seconds = m.Refresh.MasterWarmup
	}

	how := cloud.Refresh{MinHealthy: m.Refresh.MinHealthy, MaxHealthy: m.Refresh.MaxHealthy,
		Warmup: max(shortestWarmup, time.Duration(s.Delays*float64(seconds)*float64(time.Second)))}
	if endsFirst {
		how.MinHealthy, how.MaxHealthy = 0, 100
	}
	return how, err
}

// CreateTrial creates the group in which the module tries an AMI on one minion. spec is that of a group of minions with the new AMI.
func (s Settings) CreateTrial(c *cloud.Cloud, spec cloud.GroupSpec, soak time.Duration) (name string, err error) {
	m, err := readModule()
	if err != nil {
		return "", err
	}

	spec.Name, spec.Desired, spec.Hooks, spec.Tags = "trial-"+spec.Template.ImageID, 1, nil, maps.Clone(spec.Tags)
	spec.Tags[m.Trial.Tag] = soak.String()
	return spec.Name, s.Create(c, spec)
}

// settingsFile is where the module keeps its settings, from the root of the repository.
const settingsFile = "terraform/group_settings.json"

// module is the content of settingsFile. Times are in seconds.
type module struct {
	Hooks map[string]struct { // by the field of `lifecycle` that names the hook
		Name, Transition, Result string
		Timeout                  int
	}
	HealthChecks struct{ Repair, Replace string } `json:"health_checks"`
	GracePeriod  int                              `json:"grace_period"`
	Refresh      struct {
		MinHealthy   int `json:"min_healthy"`
		MaxHealthy   int `json:"max_healthy"`
		MasterWarmup int `json:"master_warmup"`
		PoolWarmup   int `json:"pool_warmup"`
	}
	Trial struct{ Tag string }
}

// startDir is the working directory in which the process began. The S3 server changes it later.
var startDir, errStartDir = os.Getwd()

// readModule looks for settingsFile from startDir upwards.
var readModule = sync.OnceValues(func() (m module, err error) {
	for dir := filepath.Clean(startDir); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		data, err := os.ReadFile(filepath.Join(dir, settingsFile))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = json.Unmarshal(data, &m)
		}
		if err != nil {
			return m, fmt.Errorf("%s: %w", settingsFile, err)
		}
		return m, nil
	}
	return m, errors.Join(errStartDir, fmt.Errorf("there is no %s: run this inside the repository", settingsFile))
})
