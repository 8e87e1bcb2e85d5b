package plan

import (
	"maps"
	"strconv"
	"strings"

	"rekindle/agent/config"
)

// GatesFlag is the flag with which a component gets feature gates of its own.
const GatesFlag = "feature-gates"

// Gates returns the feature gates that the operator has chosen for a component with these extra flags.
func Gates(c *config.Config, extra map[string]*string) map[string]bool {
	gates := map[string]bool{}
	maps.Copy(gates, c.Kubernetes.FeatureGates)
	addGates(gates, extra[GatesFlag])
	return gates
}

// KubeletGates is like Gates, and includes those in the kubelet's configuration.
func KubeletGates(c *config.Config) map[string]bool {
	gates := Gates(c, nil)
	own, _ := c.Kubelet.Config["featureGates"].(map[string]any)
	for name, on := range own {
		gates[name] = on == true
	}
	addGates(gates, c.Kubelet.ExtraArgs[GatesFlag])
	return gates
}

// APIServerGates returns the feature gates on the command line of the plan's API server.
func (p *Plan) APIServerGates() map[string]bool {
	gates := map[string]bool{}
	addGates(gates, new(strings.Join(p.APIServerFlag(GatesFlag), ",")))
	return gates
}

func addGates(gates map[string]bool, flag *string) {
	if flag == nil {
		return
	}
	for _, pair := range splitLists(*flag) {
		name, value, _ := strings.Cut(pair, "=")
		gates[strings.TrimSpace(name)], _ = strconv.ParseBool(strings.TrimSpace(value))
	}
}

// turnsOff reports whether the operator turns a beta gate of the kubelet off.
func turnsOff(c *config.Config, gate string) bool {
	gates := KubeletGates(c)
	if on, set := gates[gate]; set {
		return !on
	}
	on, set := gates["AllBeta"]
	return set && !on
}
