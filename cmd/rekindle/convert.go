package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/operator/directory/starter"
	"rekindle/operator/etcd/access"
	"rekindle/operator/move/convert"
	"rekindle/operator/move/kops"
)

// convertedDir holds what convert writes besides the cluster's files. It is hidden, so it is not published.
const convertedDir = ".converted"

type convertFlags struct {
	shared  *globalFlags
	at      access.Remote
	options convert.Options
	to      string
	format  output
}

func convertCommand(shared *globalFlags) *cobra.Command {
	f := &convertFlags{shared: shared}
	command := &cobra.Command{
		Use:   "convert kops|kubeadm|kube-aws INPUT... --to DIR",
		Short: "write a cluster's directory and Terraform variables from another tool's configuration",
		Long: `INPUT is a file of up to 8 MiB, or - for standard input. For kOps it is best the cluster's directory in the state store,
which has all defaults. Each field of the input is listed as carried over, as not needed, or as needing a person. See
docs/guides/move-in.md.

Exits with 2 if it cannot read the input, or if DIR has a cluster.yaml. The JSON has "cluster", and the lists "carried",
"notNeeded" and "needsAPerson", whose entries have "field" and "note".`,
		Example: `  rekindle convert kops s3://kops-state/prod.k8s.local --to prod
  kubectl -n kube-system get configmap kubeadm-config kubelet-config -o yaml | rekindle convert kubeadm - --to prod`,
		Args:        cobra.MinimumNArgs(2),
		Annotations: map[string]string{requiredFlag: "to"},
		RunE:        func(c *cobra.Command, args []string) error { return f.run(c, args[0], args[1:]) },
	}
	f.format.add(command)
	set := command.Flags()
	set.StringVar(&f.to, "to", "", "the directory to write")
	set.StringVar(&f.options.Cluster, "cluster", "", "the cluster's name (default: the input's, or else the directory's)")
	set.StringVar(&f.options.Store, "store", "", "the new store, s3://BUCKET/PREFIX")
	s3Flags(set, &f.at, "for a state store: ")
	return command
}

func (f *convertFlags) run(c *cobra.Command, tool string, inputs []string) error {
	switch {
	case !slices.Contains(convert.Tools, tool):
		return exit{exitUsage, fmt.Errorf("%q: the tools are %s", tool, strings.Join(convert.Tools, ", "))}
	case f.options.Store != "" && strings.HasPrefix(f.options.Store+"/", strings.TrimSuffix(inputs[0], "/")+"/"):
		return exit{exitUsage, errors.New("--store is in kOps' own directory, where addons/ and pki/ would collide: use another prefix")}
	}
	whole, err := filepath.Abs(f.to)
	if err != nil {
		return err
	}
	f.options.Name = strings.ToLower(filepath.Base(whole))

	var files []convert.File
	for _, input := range inputs {
		found, err := f.read(c, tool, input)
		if err != nil {
			return err
		}
		files = append(files, found...)
	}
	result, err := convert.Convert(tool, files, f.options)
	if err != nil {
		return exit{exitUsage, fmt.Errorf("convert %s: %w", tool, err)}
	}

	var report bytes.Buffer
	result.Print(&report)
	if err := f.write(result, report.Bytes()); err != nil {
		return exit{exitUsage, err}
	}
	return f.format.print(c.OutOrStdout(), result, func() {
		fmt.Fprintf(c.OutOrStdout(), "%s%s: wrote cluster.yaml for %s, and terraform.tfvars.json and report.txt in %s\n"+
			"next: settle what needs a person, then run `rekindle mirror %[2]s` and `rekindle check %[2]s`\n", &report, f.to, result.Cluster, convertedDir)
	}, 0)
}

func (f *convertFlags) read(c *cobra.Command, tool, input string) ([]convert.File, error) {
	if !isDirectory(input) && !strings.HasPrefix(input, "s3://") {
		from := io.NopCloser(c.InOrStdin())
		if input != "-" {
			var err error
			if from, err = os.Open(input); err != nil {
				return nil, exit{exitUsage, err}
			}
		}
		defer from.Close()
		data, err := io.ReadAll(io.LimitReader(from, convert.MaxFile+1))
		return []convert.File{{Name: input, Data: data}}, err
	}

	if tool != convert.Kops {
		return nil, exit{exitUsage, fmt.Errorf("%s: only kOps has a state store: name a file", input)}
	}
	state, err := openKopsState(c, f.shared, f.at, input, false)
	if err != nil {
		return nil, err
	}
	return readSpecs(state, input)
}

// readSpecs reads a state store's Cluster, with its defaults if kOps has filled them in, and its instance groups.
func readSpecs(state fs.FS, place string) (files []convert.File, err error) {
	names, _ := fs.Glob(state, kops.InstanceGroups+"/[^.]*") // the pattern is valid
	cluster := kops.Completed
	if _, err := fs.Stat(state, cluster); err != nil {
		cluster = kops.Config
	}

	for _, name := range append([]string{cluster}, names...) {
		data, err := fs.ReadFile(state, name)
		if err != nil {
			return nil, exit{exitUsage, fmt.Errorf("%s: %w: name the cluster's own directory, STATE/CLUSTER", place, err)}
		}
		files = append(files, convert.File{Name: strings.TrimSuffix(place, "/") + "/" + name, Data: data})
	}
	return files, nil
}

func (f *convertFlags) write(result *convert.Result, report []byte) error {
	if _, err := starter.WriteConfig(f.to, result.Config); err != nil {
		return err
	}
	dir := filepath.Join(f.to, convertedDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, "terraform.tfvars.json"), result.Terraform, 0o644),
		os.WriteFile(filepath.Join(dir, "report.txt"), report, 0o644))
}
