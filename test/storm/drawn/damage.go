package drawn

import (
	"math/rand/v2"
	"os"
	"path"
	"strings"
	"unicode/utf8"

	"rekindle/agent/node"
)

// Damage is what is wrong with a file's published content.
type Damage string

// The damages.
const (
	Garbage Damage = "garbage"
	Empty   Damage = "empty"
	Wrong   Damage = "wrong" // its reader accepts it
)

// Damages lists them.
var Damages = []Damage{Garbage, Empty, Wrong}

// Content returns a seed's damaged text for a file of the machine whose file system is at root.
func (d Damage) Content(seed uint64, root, name string) string {
	random := rand.New(rand.NewPCG(seed, 3))
	switch d {
	case Garbage:
		return garbage(random)
	case Wrong:
		return wrong(random, root, name)
	}
	return ""
}

// garbage returns lines that no parser takes, and in which a shell finds no command.
func garbage(random *rand.Rand) string {
	letters := []rune("QXZ0123456789{[=:\"é \n")
	text := []rune("]Q")
	for range 200 {
		text = append(text, pick(random, letters...))
	}
	return string(text)
}

const (
	deadProxy    = "HTTPS_PROXY=http://127.0.0.1:9"
	deadMetadata = "AWS_EC2_METADATA_SERVICE_ENDPOINT=http://127.0.0.1:9"
	absentBundle = "AWS_CA_BUNDLE=/etc/absent.pem"
)

// OtherCA is the certificate of a CA that has signed nothing else.
const OtherCA = `-----BEGIN CERTIFICATE-----
MIIBezCCASGgAwIBAgIUUAcl5W5OzagCNqiyGhM+9t0rRCgwCgYIKoZIzj0EAwIw
EjEQMA4GA1UEAwwHYW5vdGhlcjAgFw0yNzAxMDkwMTU3MTNaGA8yMTI2MTIxNjAx
NTcxM1owEjEQMA4GA1UEAwwHYW5vdGhlcjBZMBMGByqGSM49AgEGCCqGSM49AwEH
A0IABO9dwMs2hkKWrHuhEciVFuy+B32z3o9vNHx8w5+fow29wN1Q6UE+wqPnTVJn
Hu5J5s5yC70MWqmf1zhfzaXEDf6jUzBRMB0GA1UdDgQWBBTdCEKB30V/XRL6Y0yc
Bbpr+mKvazAfBgNVHSMEGDAWgBTdCEKB30V/XRL6Y0ycBbpr+mKvazAPBgNVHRMB
Af8EBTADAQH/MAoGCCqGSM49BAMCA0gAMEUCIE6OodNyMKVzCu+uOpkAgG6qYNPm
ydaqxSVL0f8fzyrZAiEA5kyki9CnG5CtIfy9mYgSKnJSiMa1VI8LeoOM0FoGxNE=
-----END CERTIFICATE-----
`

// wrongTexts has valid texts for the formats that matter to a start. The first pattern counts that matches a path or its last element.
var wrongTexts = []struct {
	patterns string // separated by spaces
	texts    []string
}{
	{patterns: "resolv.conf", texts: []string{"nameserver 127.0.0.9\n"}},
	{patterns: "nsswitch.conf", texts: []string{"passwd: files\ngroup: files\nhosts: files\n"}},
	{patterns: "hosts", texts: []string{"127.0.0.9 localhost s3.cn-north-1.amazonaws.com.cn\n"}},
	{patterns: "*.pem *.crt /etc/ssl/certs/*", texts: []string{OtherCA}},
	{patterns: "*.env environment", texts: []string{deadProxy + "\n", deadMetadata + "\n", absentBundle + "\n"}},
	{patterns: node.ConfigDir + "/*.yaml up.yaml", texts: []string{
		"aws: {endpoints: {s3: 'https://127.0.0.1:9'}}\n",
		"aws: {endpoints: {ec2: 'https://127.0.0.1:9'}}\n",
		"proxy: {url: 'http://127.0.0.1:9'}\n",
		"assets: {publicKey: " + otherKey + "}\n",
	}},
	{patterns: "system.conf /etc/systemd/system.conf.d/*", texts: []string{
		"[Manager]\nDefaultEnvironment=" + deadProxy + "\n",
		"[Manager]\nDefaultEnvironment=" + deadMetadata + "\n",
	}},
	{patterns: UnitsDir + "*.d/*.conf", texts: []string{
		service + "ExecStartPre=/bin/false\n",
		service + "Environment=" + deadProxy + "\n",
		service + "PrivateNetwork=yes\n",
		"[Unit]\nConditionPathExists=/absent\n",
	}},
	{patterns: "*.service", texts: unitTexts},
	{patterns: "*.json *.yaml", texts: []string{"{}\n"}},
}

// wrong returns one of wrongTexts. A file of another format loses about half of its lines.
func wrong(random *rand.Rand, root, name string) string {
	for _, format := range wrongTexts {
		for pattern := range strings.FieldsSeq(format.patterns) {
			whole, _ := path.Match(pattern, name) // the patterns are valid
			last, _ := path.Match(pattern, path.Base(name))
			if whole || last {
				return pick(random, format.texts...)
			}
		}
	}

	var kept strings.Builder
	for line := range strings.Lines(shortText(root, name)) {
		if random.IntN(2) == 0 {
			kept.WriteString(line)
		}
	}
	return kept.String() + "\n"
}

// longestText keeps a cluster.yaml with several files small, in bytes.
const longestText = 32 << 10

// shortText returns a file's content, or nothing if it is absent, long, binary, or behind a link that would lead out of root.
func shortText(root, name string) string {
	machine, err := os.OpenRoot(root)
	if err != nil {
		return ""
	}
	defer machine.Close()

	data, err := machine.ReadFile(path.Join(".", name))
	isText := utf8.Valid(data) && !strings.Contains(string(data), "\x00")
	if err != nil || len(data) > longestText || !isText {
		return ""
	}
	return string(data)
}
