package plan

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

const (
	apiServer         = "kube-apiserver"
	controllerManager = "kube-controller-manager"
)

// command is the command line of a component in a plan's static pod, after all overlays and
// patches.
type command struct {
	file      *File
	pod       renderedPod
	container mapping
}

// commandOf returns a component's command line, or nil if the plan has none that can be read.
func (p *Plan) commandOf(component string) *command {
	file := p.file(manifestOf(component))
	if file == nil {
		return nil
	}
	pod, err := parsePod(file.Content)
	if err != nil {
		return nil
	}

	c := &command{file: file, pod: pod, container: pod.container}
	containers, _ := pod.spec["containers"].([]any)
	for _, item := range containers {
		if container, _ := item.(mapping); container["name"] == component {
			c.container = container
		}
	}
	return c
}

// APIServerFlag returns the items of a flag of the plan's API server, whichever field, patch or overlay has set it.
func (p *Plan) APIServerFlag(name string) []string {
	server := p.commandOf(apiServer)
	if server == nil {
		return nil
	}
	return splitLists(server.values(name)...)
}

func manifestOf(component string) string { return path.Join(manifestsDir, component+".yaml") }

// file returns the plan's file at a path, or nil.
func (p *Plan) file(name string) *File {
	at := slices.IndexFunc(p.Files, func(f File) bool { return f.Path == name })
	if at < 0 {
		return nil
	}
	return &p.Files[at]
}

// words returns the words of the container's command or args.
func (c *command) words(list string) (words []string) {
	items, _ := c.container[list].([]any)
	for _, item := range items {
		words = append(words, fmt.Sprint(item))
	}
	return words
}

// values returns a flag's value for each time that it is given, also in a shell's script.
func (c *command) values(flag string) (values []string) {
	line := strings.Join(slices.Concat(c.words("command"), c.words("args")), " ")
	env, _ := c.container["env"].([]any)
	for _, item := range env {
		if variable, _ := item.(mapping); variable["value"] != nil {
			reference := fmt.Sprintf("$(%v)", variable["name"])
			line = strings.ReplaceAll(line, reference, fmt.Sprint(variable["value"]))
		}
	}

	words := strings.Fields(line)
	for i, word := range words {
		name, value, joined := cutFlag(strings.Trim(word, `"'`))
		if name != flag {
			continue
		}
		if !joined && i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
			value = words[i+1]
		}
		values = append(values, strings.Trim(value, `"'`))
	}
	return values
}

// last returns the value that counts of a flag that takes only one, or else fallback.
func (c *command) last(flag, fallback string) string {
	values := c.values(flag)
	if len(values) == 0 {
		return fallback
	}
	return values[len(values)-1]
}

// cutFlag splits a word. Kubernetes' programs take an underscore in a name for a dash.
func cutFlag(word string) (name, value string, joined bool) {
	name, value, joined = strings.Cut(word, "=")
	name, isFlag := strings.CutPrefix(name, "--")
	if !isFlag {
		return "", "", false
	}
	return strings.ReplaceAll(name, "_", "-"), value, joined
}

// set gives a flag once for each value, in place of what it had. It leaves a shell's script alone,
// so a caller has to read the result.
func (c *command) set(flag string, values ...string) error {
	isScript := func(word string) bool { return strings.Contains(word, " --") }
	if slices.ContainsFunc(slices.Concat(c.words("command"), c.words("args")), isScript) {
		return nil
	}

	last := "command"
	for _, list := range []string{"command", "args"} {
		if c.container[list] != nil {
			c.container[list], last = withoutFlag(c.words(list), flag), list
		}
	}
	for _, value := range values {
		words, _ := c.container[last].([]any)
		c.container[last] = append(words, "--"+flag+"="+value)
	}

	text, err := c.pod.text()
	if err != nil {
		return problem(c.file.Path, "%w", err)
	}
	c.file.Content = text
	return nil
}

func withoutFlag(words []string, flag string) []any {
	rest, valueFollows := []any{}, false
	for _, word := range words {
		name, _, joined := cutFlag(word)
		isValue := valueFollows && name == ""
		if name != flag && !isValue {
			rest = append(rest, word)
		}
		valueFollows = name == flag && !joined
	}
	return rest
}

// splitLists returns the items of values that are separated by commas.
func splitLists(values ...string) []string {
	return strings.FieldsFunc(strings.Join(values, ","), func(r rune) bool { return r == ',' })
}
