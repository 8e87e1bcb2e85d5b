package doctor

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"rekindle/agent/aws/awstest"
)

// inZones returns an answer with an item for each letter.
func inZones(list, field, letters string) string {
	items := ""
	for _, letter := range letters {
		items += "<item><" + field + ">eu-central-1" + string(letter) + "</" + field + "></item>"
	}
	return "<R><" + list + ">" + items + "</" + list + "></R>"
}

func offeredIn(letters string) string { return inZones("instanceTypeOfferingSet", "location", letters) }

func TestTheZonesMustOfferTheInstanceType(t *testing.T) {
	const offerings, described = "DescribeInstanceTypeOfferings", "DescribeInstanceTypes"
	for name, c := range map[string]struct{ request, answer, want string }{
		"the first three": {offerings, offeredIn("abc"), `^ok: m6i.large is offered in eu-central-1a, eu-central-1b, eu-central-1c, and`},
		"no zone":         {offerings, offeredIn(""), `^failed: eu-central-1 does not offer m6i.large`},
		"not the first":   {offerings, offeredIn("bcd"), `^failed: .* in eu-central-1a, which all examples use`},
		"not the third":   {offerings, offeredIn("abd"), `^warning: .* in eu-central-1c, so only the small`},
		"no right":        {offerings, "!UnauthorizedOperation", `^ok: not checked: ec2:DescribeInstanceTypeOfferings`},
		"no encryption":   {described, strings.Replace(healthy[described], "true", "false", 1), `^warning: AWS does not encrypt`},
	} {
		found := checkInstanceType(t.Context(), awstest.Clients(t, healthy.with(c.request, c.answer)), ExampleInstanceType)
		if got := string(found[0].State) + ": " + found[0].Message; !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestTheExamplesHaveTheTypeThatIsChecked(t *testing.T) {
	files, _ := filepath.Glob("../../terraform/examples/*/variables.tf") // the pattern is valid
	for _, file := range append(files, "../../packer/build.sh", "../../docs/tutorials/aws.md") {
		if text, err := os.ReadFile(file); !strings.Contains(string(text), ExampleInstanceType) {
			t.Errorf("%s does not name %s: %v", file, ExampleInstanceType, err)
		}
	}
}
