package directory

import (
	"io"
	"io/fs"
	"path"
	"regexp"

	"rekindle/agent/config"
)

var (
	stateName = regexp.MustCompile(`(?i)(\.tfstate($|[.~])|(^|\.)tfplan$)`)
	// stateStart matches a state under any name, as `terraform state pull` and `terraform show -json` print it.
	stateStart    = regexp.MustCompile(`^\W*"(format_)?version":[^,]*,\s*"terraform_version":`)
	variablesName = regexp.MustCompile(`\.tfvars(\.json)?$`)
)

// omitTerraform leaves out Terraform's state, plans and variables, which have secrets in plain text. It reports whether it has.
func (d *Directory) omitTerraform(name string) bool {
	isState := stateName.MatchString(path.Base(name)) || stateStart.Match(d.start(name))
	if isState {
		d.report(name, config.Problem{Message: "is Terraform's state or plan, so it is not published",
			Remedy: "keep it outside of this directory", Warning: true})
	}
	d.omitted[name] = isState || variablesName.MatchString(name) && !isBelow(name, RolesDir)
	return d.omitted[name]
}

// start returns the first bytes of a regular file, or nil.
func (d *Directory) start(name string) []byte {
	if info, err := fs.Stat(d.files, name); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := d.files.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()
	data, _ := io.ReadAll(io.LimitReader(file, 256)) // publishing reports the error
	return data
}
