package terraform

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"rekindle/internal/doctest"
)

var update = flag.Bool("update", false, "rewrite docs/reference/terraform.md")

// table returns a row for each block of a file that `tofu fmt` has formatted.
func table(t *testing.T, file string, row func(name string, attribute func(string) string) string) (rows string) {
	t.Helper()
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	for _, block := range regexp.MustCompile(`(?ms)^\w+ "(\w+)" \{\n(.*?)^\}`).FindAllStringSubmatch(string(source), -1) {
		rows += row(block[1], func(name string) string {
			found := regexp.MustCompile(`(?ms)^  ` + name + ` += ([^\n]*\{\n.*?^  \}\)*|[^\n]*)`).FindStringSubmatch(block[2])
			if found == nil {
				return ""
			}
			if text, err := strconv.Unquote(found[1]); err == nil && name == "description" {
				return text
			}
			lines := strings.Join(strings.Fields(strings.ReplaceAll(found[1], "\n", " <br> ")), " ")
			return "`" + strings.ReplaceAll(lines, " <br> ", "`<br>`") + "`"
		})
	}
	return rows
}

func TestReference(t *testing.T) {
	objects := map[string]string{} // their types are in a module of their own
	table(t, "modules/settings/variables.tf", func(name string, attribute func(string) string) string {
		objects[name] = attribute("type")
		return ""
	})

	want := "## Inputs\n\n| name | description | type | default |\n|---|---|---|---|\n"
	want += table(t, "variables.tf", func(name string, attribute func(string) string) string {
		if attribute("description") == "" || attribute("type") == "" {
			t.Errorf("the variable %s lacks a description or a type", name)
		}
		value := attribute("default")
		if value == "" {
			value = "required"
		}
		return fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, attribute("description"), cmp.Or(objects[name], attribute("type")), value)
	})
	want += "\n## Outputs\n\n| name | description |\n|---|---|\n"
	want += table(t, "outputs.tf", func(name string, attribute func(string) string) string {
		return fmt.Sprintf("| `%s` | %s |\n", name, attribute("description"))
	})

	doctest.Generated(t, "reference/terraform.md", "terraform/", strings.ReplaceAll(want, "](../docs/", "](../"), *update)
}
