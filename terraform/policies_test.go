package terraform

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// harmless matches the actions that read, or that make a resource which is no part of another.
var harmless = regexp.MustCompile(`:(Describe|Get|List|Validate)|:(CopyVolumes|RunInstances|Create(Fleet|LaunchTemplate|LoadBalancer|SecurityGroup|` +
	`ServiceLinkedRole|Snapshot|TargetGroup|Volume))$`)

// confined matches a statement for one resource, for those with a tag, or for the tags of a new one.
var confined = regexp.MustCompile(`"Resource": "\$\{\w+\}"|ResourceTag/[^"]*\$\{cluster\}|ResourceTag/[^"]*": "\$\{cluster\}"|:CreateAction"`)

// TestAddonsChangeOnlyTheirOwn checks that no add-on's role can change what belongs to another cluster.
func TestAddonsChangeOnlyTheirOwn(t *testing.T) {
	files, _ := filepath.Glob("policies/*.tftpl") // the pattern is valid
	if len(files) == 0 {
		t.Fatal("there are no policies")
	}

	for _, file := range files {
		var policy struct{ Statement []json.RawMessage }
		text, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(text, &policy)
		}
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}

		for _, statement := range policy.Statement {
			for _, action := range regexp.MustCompile(`"(\w+:[A-Z][\w*]+)"[,\n]`).FindAllSubmatch(statement, -1) {
				if !harmless.Match(action[1]) && !confined.Match(statement) {
					t.Errorf("%s: %s is allowed on any resource, want a condition on its tags", file, action[1])
				}
			}
		}
	}
}
