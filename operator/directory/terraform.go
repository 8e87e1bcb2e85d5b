package directory

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"path"
	"regexp"
	"slices"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons/objects"
)

// maxState is how many bytes of a file are searched for the marks of a state. Terraform writes them first.
const maxState = 64 << 20

var (
	stateName     = regexp.MustCompile(`(?i)(\.tfstate($|[.~])|(^|\.)tfplan$)`)
	variablesName = regexp.MustCompile(`(?i)\.tfvars(\.json)?(~|\.(bak|backup|old|orig|save|txt))?$`)
	// stateKeys are top-level keys in the output of `terraform state pull` and `terraform show -json`. Each has at least two.
	stateKeys = []json.Token{"terraform_version", "format_version", "lineage", "serial"}
)

// omitTerraform leaves out Terraform's state, plans and variables, which have secrets in plain text. It reports whether it has.
func (d *Directory) omitTerraform(f peeked) bool {
	name := f.name
	isState := stateName.MatchString(path.Base(name)) || d.containsState(f)
	if isState {
		d.report(name, config.Problem{Message: "is Terraform's state or plan, so it is not published",
			Remedy: "keep it outside of this directory", Warning: true})
	}
	d.omitted[name] = isState || variablesName.MatchString(path.Base(name)) && !isBelow(name, RolesDir)
	return d.omitted[name]
}

// containsState recognises a state or a plan by its content.
func (d *Directory) containsState(f peeked) bool {
	whole := func() []byte {
		if f.isWhole() {
			return f.head
		}
		return d.start(f.name, min(f.info.Size(), maxState))
	}

	switch start := bytes.TrimSpace(objects.ToUTF8(f.head[:min(len(f.head), 256)])); {
	case bytes.HasPrefix(start, []byte("{")):
		return hasStateKeys(objects.ToUTF8(whole()))
	case bytes.HasPrefix(start, []byte("PK")):
		return isPlanArchive(whole())
	}
	return false
}

// hasStateKeys reads a JSON object as far as it is sound.
func hasStateKeys(data []byte) bool {
	decoder, found := json.NewDecoder(bytes.NewReader(data)), 0
	for _, err := decoder.Token(); err == nil && decoder.More() && found < 2; err = decoder.Decode(new(json.RawMessage)) {
		if key, _ := decoder.Token(); slices.Contains(stateKeys, key) {
			found++
		}
	}
	return found == 2
}

// isPlanArchive recognises what `terraform plan -out` writes.
func isPlanArchive(data []byte) bool {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	return err == nil && slices.ContainsFunc(archive.File, func(f *zip.File) bool { return f.Name == "tfplan" })
}
