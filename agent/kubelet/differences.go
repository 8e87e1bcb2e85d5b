package kubelet

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"rekindle/agent/host"
	"rekindle/agent/plan"
)

// IsSettingsFile reports whether a file gives the kubelet its configuration or its flags.
func IsSettingsFile(name string) bool {
	isConfig := name == configPath || path.Dir(name) == dropInDir && path.Ext(name) == ".conf"
	return isConfig || name == "/var/lib/kubelet/rekindle-flags.env" || isUnit(name)
}

func isUnit(name string) bool { return strings.HasPrefix(name, "/etc/systemd/system/kubelet.service") }

// Fields adds the values of a kubelet's file to those of the earlier files, by their dotted paths.
func Fields(fields map[string]string, text []byte) {
	var document any
	if yaml.Unmarshal(text, &document) == nil {
		flatten(fields, "", document)
	}
}

func flatten(fields map[string]string, name string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, below := range value {
			flatten(fields, strings.TrimPrefix(name+"."+key, "."), below)
		}
	case nil: // a drop-in is a merge patch
		maps.DeleteFunc(fields, func(field, _ string) bool { return field == name || strings.HasPrefix(field, name+".") })
	case float64:
		fields[name] = strconv.FormatFloat(value, 'f', -1, 64)
	default:
		fields[name] = strings.Trim(fmt.Sprint(value), "[]")
	}
}

// FieldOf returns the top-level field that a flag overrides, if their names are alike, as max-pods and maxPods are.
func FieldOf(flag string, fields map[string]string) (field string, found bool) {
	for field := range fields {
		if strings.EqualFold(field, strings.ReplaceAll(flag, "-", "")) {
			return field, true
		}
	}
	return "", false
}

// Differences says, by setting, where the kubelet runs with another value than the planned files give: because of a drop-in that is in no
// plan, or of a flag of its process. pid is 0 if it does not run. It reads the files from the disk, so it needs only their paths.
//
// A kubelet shows its configuration only to clients that may read every node's, so the agent does not ask for that.
func Differences(h *host.Host, files []plan.File, pid uint32) map[string]string {
	isPlanned := func(name string) bool {
		return slices.ContainsFunc(files, func(f plan.File) bool { return f.Path == name })
	}
	names, _ := h.List(dropInDir) // the kubelet does not start without the directory
	configs := []string{configPath}
	for _, name := range names {
		configs = append(configs, path.Join(dropInDir, name))
	}

	found, wanted, actual := map[string]string{}, map[string]string{}, map[string]string{}
	for _, name := range slices.DeleteFunc(configs, func(name string) bool { return !IsSettingsFile(name) }) {
		text, _ := h.Read(name)
		before := maps.Clone(actual)
		Fields(actual, text)
		if isPlanned(name) {
			Fields(wanted, text)
		}

		maps.DeleteFunc(found, func(field, _ string) bool { return actual[field] == wanted[field] })
		for field := range wanted {
			if !isPlanned(name) && actual[field] != before[field] && actual[field] != wanted[field] {
				found[field] = name + " overrides " + field + ", and is in no plan: delete it, or publish its value in kubelet.config"
			}
		}
	}

	maps.Copy(found, flagDifferences(h, files, pid, wanted))
	return found
}

// flagsIn returns the flags in a file. For a unit, that includes the files of variables that it names.
func flagsIn(h *host.Host, name string) (flags []string) {
	text, _ := h.Read(name)
	for word := range strings.FieldsFuncSeq(string(text), func(r rune) bool { return strings.ContainsRune(" \t\r\n\"'\\", r) }) {
		if file, found := strings.CutPrefix(word, "EnvironmentFile="); found && isUnit(name) && !isUnit(strings.TrimPrefix(file, "-")) {
			flags = append(flags, flagsIn(h, strings.TrimPrefix(file, "-"))...)
		}
		if at := strings.Index(word, "--"); at >= 0 {
			flags = append(flags, word[at:])
		}
	}
	return flags
}

func flagDifferences(h *host.Host, files []plan.File, pid uint32, fields map[string]string) map[string]string {
	var flags []string
	for _, f := range files {
		if IsSettingsFile(f.Path) {
			flags = append(flags, flagsIn(h, f.Path)...)
		}
	}

	found := map[string]string{}
	line, _ := h.Read(fmt.Sprintf("/proc/%d/cmdline", pid))
	for argument := range strings.SplitSeq(string(line), "\x00") {
		name, value, _ := strings.Cut(argument, "=")
		isQuoted := strings.ContainsAny(value, " \t\"'\\$`")
		if !strings.HasPrefix(name, "--") || value == "" || isQuoted || slices.Contains(flags, argument) {
			continue
		}

		field, isField := FieldOf(name, fields)
		replacesFlag := slices.ContainsFunc(flags, func(word string) bool { return strings.HasPrefix(word, name+"=") && !strings.ContainsAny(word, "$%") })
		if replacesFlag || isField && fields[field] != value {
			found[name] = "the kubelet runs with " + argument + ", which overrides the plan: see `systemctl cat kubelet`"
		}
	}
	return found
}
