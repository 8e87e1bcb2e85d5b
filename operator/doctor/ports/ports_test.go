package ports

import (
	"encoding/json"
	"flag"
	"os"
	"testing"

	"rekindle/agent/config"
)

var update = flag.Bool("update", false, "rewrite the Terraform module's ports, and the manual's")

func defaults(t *testing.T) []Port {
	t.Helper()
	c, problems := config.Load(config.Layer{Data: []byte("cluster: prod")})
	if err := problems.Err(); err != nil {
		t.Fatal(err)
	}
	return Between(c)
}

func TestTerraformHasThePorts(t *testing.T) {
	const path = "../../../terraform/generated/ports.json"
	want, err := json.MarshalIndent(defaults(t), "", "  ")
	want = append(want, '\n')
	if err == nil && *update {
		err = os.WriteFile(path, want, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}

	if got, err := os.ReadFile(path); err != nil || string(got) != string(want) {
		t.Errorf("%s differs from Between (%v): run make golden", path, err)
	}
}
