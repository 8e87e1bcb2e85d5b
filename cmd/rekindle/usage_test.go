package main

import (
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestUsageErrorsExitWith2(t *testing.T) {
	for _, args := range [][]string{
		{"check"}, {"run", "extra"}, {"publish", "one"}, {"status", "--format", "xml"}, {"status", "--nonsense"},
		{"up"}, {"up", "novalue"}, {"plan", "--facts", "/nowhere.json"}, {"check", "/nowhere.yaml"}, {"nonsense"},
		{"run", "--units", "nonsense"}, {"version", "--log-format", "xml"},
	} {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			var stderr strings.Builder
			command := root(io.Discard, &stderr)
			command.SetArgs(append(args, "--root", t.TempDir()))
			err := command.ExecuteContext(t.Context())
			if got := code(&stderr, err); got != exitUsage {
				t.Errorf("exit code %d, want 2; it said %q", got, stderr.String())
			}
			if stderr.Len() == 0 {
				t.Error("it said nothing")
			}
		})
	}
}

// tree returns a command and all that --help lists below it.
func tree(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, below := range c.Commands() {
		if !below.Hidden {
			all = append(all, tree(below)...)
		}
	}
	return all
}

func onlyGroups(c *cobra.Command) bool { return c.HasSubCommands() && c.Use == c.Name() }

// parse checks a command line as the program does, but runs no command.
func parse(args []string) (*cobra.Command, error) {
	command := root(io.Discard, io.Discard)
	for _, c := range tree(command) {
		c.PersistentPreRun, c.RunE = nil, func(*cobra.Command, []string) error { return nil }
	}
	command.SetArgs(args)
	return command.ExecuteC()
}

// examples returns the arguments of each call of rekindle in a command's examples.
func examples(c *cobra.Command) (all [][]string) {
	for _, call := range regexp.MustCompile(`(?m)(?:^ +|[|&] )rekindle ([^|&<>#\n]*)`).FindAllStringSubmatch(c.Example, -1) {
		args := regexp.MustCompile(`'[^']*'|\S+`).FindAllString(call[1], -1)
		for i := range args {
			args[i] = strings.Trim(args[i], "'")
		}
		all = append(all, args)
	}
	return all
}

func TestExamplesParse(t *testing.T) {
	t.Setenv(storeVariable, "")
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("prod", 0o755), os.WriteFile("prod/cluster.yaml", []byte("store: s3://my-bucket/prod"), 0o644)); err != nil {
		t.Fatal(err)
	}

	for _, c := range slices.DeleteFunc(tree(root(io.Discard, io.Discard)), onlyGroups) {
		shown := false
		for _, args := range examples(c) {
			found, err := parse(args)
			if err != nil {
				t.Errorf("the example %q: %v", args, err)
			}
			shown = shown || found.CommandPath() == c.CommandPath()
		}
		if !shown || c.Short == "" {
			t.Errorf("%s needs a Short, and an Example that runs it", c.CommandPath())
		}
	}
}

// wantExplained checks that err names the mistake, has an example of the command, and exits with 2.
func wantExplained(t *testing.T, c *cobra.Command, err error, mistake string) {
	t.Helper()
	var said strings.Builder
	got := code(&said, err)
	if got != exitUsage || !strings.Contains(said.String(), mistake) || !strings.Contains(said.String(), "\nexample: "+c.CommandPath()) {
		t.Errorf("%s exits with %d and says %q, want 2, %q and an example", c.CommandPath(), got, said.String(), mistake)
	}
}

func TestEveryCommandNamesWrongArguments(t *testing.T) {
	t.Setenv(storeVariable, "")
	for _, c := range slices.DeleteFunc(tree(root(io.Discard, io.Discard)), onlyGroups) {
		path := strings.Fields(c.CommandPath())[1:]
		if !strings.Contains(c.Use, "...") || c.Name() == "recover" {
			_, err := parse(slices.Concat(path, slices.Repeat([]string{"surplus"}, 4)))
			wantExplained(t, c, err, `"surplus`)
		}

		_, err := parse(path)
		required := slices.DeleteFunc(strings.Fields(c.Use)[1:], func(word string) bool { return word[0] == '[' })
		if len(required) > 0 && c.Name() != "recover" { // it shows the members first
			wantExplained(t, c, err, strings.TrimSuffix(required[0], "..."))
		} else if err != nil {
			t.Errorf("%s needs no argument, but says: %v", c.CommandPath(), err)
		}
	}
}

func TestWhatIsMissingIsNamed(t *testing.T) {
	t.Setenv(storeVariable, "")
	t.Chdir(t.TempDir())
	for line, mistake := range map[string]string{
		"init":                    "missing DIR:",
		"init a b c":              `unexpected argument "b":`,
		"publish":                 "missing DIR|FILE and STORE:",
		"publish prod":            "missing STORE:",
		"publish $S":              "missing DIR|FILE:",
		"publish --store $S":      "missing DIR|FILE:",
		"kubeconfig a --store $S": `unexpected argument "a":`,
		"pki rotate begin etcd":   "missing STORE:",
		"pki rotate $S begin":     "missing AUTHORITY:",
		"pki import $S":           "missing STORE:",
		"pki init $S":             "give --cluster",
		"etcd clone $S":           "missing TO:",
		"etcd verify $S":          "missing BACKUP|newest:",
		"etcd restore $S --to=":   "missing --to:",
		"etcd rollback $S":        "give one BACKUP",
		"convert kops":            "missing INPUT:",
		"convert kops a":          "missing --to:",
		"history diff $S":         "missing --since:",
		"undelete $S":             "missing TYPE/NAME:",
		"iam prod":                "give one of --role",
	} {
		command := root(io.Discard, io.Discard)
		command.SetArgs(strings.Fields(strings.ReplaceAll(line, "$S", "dir://"+t.TempDir())))
		c, err := command.ExecuteContextC(t.Context())
		wantExplained(t, c, err, mistake)
	}
}
