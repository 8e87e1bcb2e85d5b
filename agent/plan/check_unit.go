package plan

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"
)

// unitSections maps each unit type to the section it may have besides Unit, Install and "X-" sections.
var unitSections = map[string]string{
	".service": "Service", ".socket": "Socket", ".timer": "Timer", ".mount": "Mount", ".automount": "Automount",
	".swap": "Swap", ".path": "Path", ".slice": "Slice", ".scope": "Scope", ".target": "", ".device": "",
}

var directive = regexp.MustCompile(`^(X-.+|[A-Z][A-Za-z0-9]*)$`)

// checkUnitFile validates a unit or a drop-in. systemd ignores unknown settings, with a warning that is easy to miss at boot.
func checkUnitFile(name, text string, dropIn bool) (errs []error) {
	typeSection, known := unitSections[path.Ext(name)]
	if !known && path.Ext(name) == "" {
		return []error{fmt.Errorf("%q names no unit: write its whole name, such as kubelet.service", name)}
	}
	if !known {
		return []error{fmt.Errorf("%q is not a unit type: use .service, .mount, .timer, ...", path.Ext(name))}
	}
	options, err := unit.DeserializeOptions(strings.NewReader(text))
	if err != nil {
		return []error{fmt.Errorf("%w: see systemd.syntax(7)", err)}
	}
	find := func(section, option string) string { return lineAt(lineOf(text, section, option)) }
	has := map[string]bool{}
	for _, o := range options {
		has[o.Section+"."+o.Name] = true
		switch {
		case strings.HasPrefix(o.Section, "X-"):
		case o.Section != "Unit" && o.Section != "Install" && o.Section != typeSection:
			errs = append(errs, problem(find(o.Section, ""), "[%s] has no meaning in a %s: correct the section's name",
				o.Section, strings.TrimPrefix(path.Ext(name), ".")))
		case !directive.MatchString(o.Name):
			errs = append(errs, problem(find(o.Section, o.Name), "%q is not a directive", o.Name))
		case strings.HasPrefix(o.Name, "Exec") && o.Section == "Service":
			if err := checkExec(o.Value); err != nil {
				errs = append(errs, problem(find(o.Section, o.Name), "%s: %w", o.Name, err))
			}
		}
	}
	if len(options) == 0 {
		errs = append(errs, fmt.Errorf("has no setting: remove the file"))
	}
	if typeSection == "Service" && !dropIn && !has["Service.ExecStart"] && !has["Service.ExecStop"] && !has["Unit.SuccessAction"] {
		errs = append(errs, fmt.Errorf("has no ExecStart: systemd refuses to load it"))
	}
	return errs
}

// checkExec requires an absolute path, or a file name without slashes, which systemd looks up in its own search path (systemd.service(5)).
func checkExec(value string) error {
	command := strings.TrimLeft(strings.TrimSpace(value), "@-:+!")
	words := strings.Fields(command)
	if len(words) == 0 {
		return nil // empty resets the list
	}
	program := strings.TrimLeft(words[0], `"'`)
	if strings.IndexAny(program, "/%") == 0 || !strings.Contains(program, "/") {
		return nil
	}
	return fmt.Errorf("%q is not an absolute path: write it out", words[0])
}

// checkUnits validates the type and state of each unit.
func checkUnits(p *Plan) (errs []error) {
	for _, u := range p.Units {
		if _, known := unitSections[path.Ext(u.Name)]; !known {
			errs = append(errs, problem("unit "+u.Name, "%q is not a unit type: use .service, .mount, .timer, ...", path.Ext(u.Name)))
		}
		if !slices.Contains([]string{Started, Enabled, Stopped}, u.State) {
			errs = append(errs, problem("unit "+u.Name, "state %q is not known: use started, enabled or stopped", u.State))
		}
	}
	return errs
}

// lineOf returns the line of a section, or of a directive in it, or 0 if not found.
func lineOf(text, section, option string) int {
	inside := false
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			inside = line == "["+section+"]"
			if inside && option == "" {
				return i + 1
			}
		}
		if name, _, ok := strings.Cut(line, "="); inside && ok && option != "" && strings.TrimSpace(name) == option {
			return i + 1
		}
	}
	return 0
}

func lineAt(n int) string {
	if n == 0 {
		return "file"
	}
	return fmt.Sprintf("line %d", n)
}
