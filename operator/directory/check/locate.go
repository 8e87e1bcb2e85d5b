package check

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/config"
	"rekindle/operator/directory"
)

var (
	// inFile matches a message that begins with a file and a line.
	inFile = regexp.MustCompile(`(?s)^(.+?):(\d+)(?::(\d+))?: (.*)$`)
	// fromOverlay matches the end of a message about a file that an overlay has rendered.
	fromOverlay = regexp.MustCompile(`it comes from overlay/([^ )]+)`)
	settingName = regexp.MustCompile(`^[a-z][A-Za-z]*([.\[]\S+)?$`)
)

// settingsOf translates the components in a plan's messages.
var settingsOf = strings.NewReplacer(
	"kubelet extraArgs", "kubelet.extraArgs",
	"kube-apiserver extraArgs", "kubernetes.apiServer.extraArgs",
	"kube-controller-manager extraArgs", "kubernetes.controllerManager.extraArgs",
	"kube-scheduler extraArgs", "kubernetes.scheduler.extraArgs",
	"kube-proxy extraArgs", "kubernetes.proxy.extraArgs",
)

// locate finds the place in the directory for a plan's message, which begins with a template, a setting, or a file of the node.
func (n nodeCheck) locate(message string) config.Problem {
	if rest, ok := strings.CutPrefix(message, "overlay/"); ok {
		return positioned(n.Place(directory.RolesDir) + "/" + rest)
	}
	if m := fromOverlay.FindStringSubmatch(message); m != nil {
		return config.Problem{File: n.Place(directory.RolesDir + "/" + m[1]), Message: message}
	}

	c := n.settings.Readable
	where, rest, _ := strings.Cut(message, ": ")
	file := slices.IndexFunc(c.Files, func(f config.File) bool { return f.Path == where || strings.HasPrefix(where, "files["+f.Path+"]") })
	patch := slices.IndexFunc(c.Patches, func(p config.Patch) bool { return p.Path == where || strings.HasPrefix(rest, p.Path+": ") })
	unit := slices.IndexFunc(c.Units, func(u config.Unit) bool { return strings.HasPrefix(where, "/etc/systemd/system/"+u.Name) })
	switch {
	case file >= 0:
		return n.at(config.Problem{Path: fmt.Sprintf("files[%d]", file), Message: message})
	case patch >= 0:
		return n.at(config.Problem{Path: fmt.Sprintf("patches[%d]", patch), Message: strings.TrimPrefix(message, "patches: ")})
	case unit >= 0:
		return n.at(config.Problem{Path: fmt.Sprintf("units[%d]", unit), Message: message})
	case strings.HasSuffix(message, "kubelet.config in the configuration)"):
		return n.at(config.Problem{Path: "kubelet.config", Message: message})
	case settingName.MatchString(settingsOf.Replace(where)):
		return n.at(config.Problem{Path: settingsOf.Replace(where), Message: rest})
	}
	return config.Problem{File: n.Place(directory.ClusterFile), Message: message}
}

// at gives a problem the position of its setting.
func (n nodeCheck) at(p config.Problem) config.Problem {
	p = n.settings.At(p.Path, p)
	if p.Line == 0 {
		p.File = n.Place(directory.ClusterFile)
	}
	return p
}

// positioned splits a message that begins with its file.
func positioned(message string) config.Problem {
	m := inFile.FindStringSubmatch(message)
	if m == nil || strings.Contains(m[1], ": ") {
		file, rest, _ := strings.Cut(message, ": ")
		return config.Problem{File: file, Message: rest}
	}

	line, _ := strconv.Atoi(m[2])
	column, _ := strconv.Atoi(m[3])
	return config.Problem{File: m[1], Line: line, Column: max(column, 1), Message: m[4]}
}
