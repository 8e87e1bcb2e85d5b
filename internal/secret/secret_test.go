package secret

import (
	"encoding/base64"
	"strings"
	"testing"
)

func TestMaskKnowsSecretsByFormAndName(t *testing.T) {
	for _, text := range []string{
		"-----BEGIN EC PRIVATE KEY-----\nHUSH\n-----END EC PRIVATE KEY-----",
		`{"key":"-----BEGIN PRIVATE KEY-----\nHUSH`,
		"client-key-data: LS0tLS1CRUdJTiBHUSH==",
		"invalid eyJhbGciOiJSUzI1NiJ9.eyJpc3MiOiJrdWJlIn0.HUSH",
		"k8s-aws-v1.aHR0cHM6HUSH",
		"ASIAHUSHHUSHHUSHHUSH",
		"Authorization: Bearer abcdefghijklmnopHUSH",
		"proxy http://me:HUSH@proxy:3128 refused",
		"http://me:P@HUSH@proxy:3128", "http://me:a/HUSH@proxy", "https://HUSH@git.example", "https://HUSH:x-oauth-basic@git.example",
		"HTTPS_PROXY: bob:HUSH@proxy:3128",
		"https://sts/?X-Amz-Signature=HUSH&Action=x",
		`FLAG: --oidc-client-secret="two HUSH"`,
		`{"message":"{\"SecretAccessKey\": \"HUSH\"}"}`, `{"password":"a\"HUSH"}`,
		"AWS_SESSION_TOKEN=HUSH next", "PGPASSWORD=HUSH", "env: {DB_PASS: HUSH, A: b}", "SECRET_KEY_BASE: HUSH",
		"export API_KEY='two HUSH'",
		"login with password: HUSH failed", "a: b\n  token: HUSH\nc: d", "password: *HUSH", "password: &HUSH",
		"aws_secret_access_key = HUSH",
		"SecretAccessKey: HUSH",
		"client_secret: HUSH",
		`["--password","HUSH","--v"]`, "ExecStart=/bin/a --verbose --token HUSH", "- --api-key\n- HUSH", "<password>HUSH</password>",
		"- name: DB_PASSWORD\n  value: HUSH", "Authorization: Bearer HUSH", "machine a login b password HUSH", `auth = "HUSH"`,
		"[db]\npassword = two HUSH\nuser = a", "  password: two HUSH\r\n", "- password: |-\n    HUSH\n\n    HUSH\n  user: a",
	} {
		got := Mask(text)
		if strings.Contains(got, "HUSH") || Mask(got) != got {
			t.Errorf("%q: got %q and then %q, want the secret masked once", text, got, Mask(got))
		}
	}
}

func TestMaskLeavesWhatIsNoSecret(t *testing.T) {
	for _, text := range []string{
		"--token-auth-file=/etc/tokens.csv", "secret: s3:secrets/db: not found", `"tokenFile": "/run/token"`,
		"refresh credentials: access denied", "get token: EOF", "automountServiceAccountToken: false", "password: %%DB_PASSWORD%%",
		"password: |\nuser: a", "script: |\n  true", "--token-file /run/a", "--password --v", "--token $TOKEN",
		"https://host:8443/a@b", "https://[fd00::1]:443/a@b", "ssh://git@host/repo", "oidc:alice@example.com", "key=objects/ab",
		"registry:5000/web:1@sha256:12ab", "docker://web:1@sha256:12ab", "encryptionKeys: arn:aws:kms:x", "allow kms:Decrypt and sts:GetSessionToken",
	} {
		if got := Mask(text); got != text {
			t.Errorf("got %q, want %q unchanged", got, text)
		}
	}
}

func TestLearntValuesAreMaskedInEverySpelling(t *testing.T) {
	Learn("", map[string]any{
		"env":   map[string]any{"DB_PASS": `one"<two`, "HTTP_PROXY": "bob:three%21four@proxy", "USER": "visible", "PIN_TOKEN": "short"},
		"proxy": map[string]any{"url": "http://alice:five@six@proxy:3128"},
		"pod":   []any{map[string]any{"name": "API_KEY", "value": 78787878}},
		"mount": map[string]any{"secret": map[string]any{"secretName": "visible"}},
	})

	for _, text := range []string{`one"<two`, `one\"<two`, `one\"\u003ctwo`, "one%22%3Ctwo", base64.StdEncoding.EncodeToString([]byte(`one"<two`)),
		"three!four", "three%21four", "five@six", "78787878"} {
		if got := Mask("-p " + text + " x"); got != "-p "+Hidden+" x" {
			t.Errorf("%s: got %q, want it masked", text, got)
		}
	}
	if got := Mask("visible short"); got != "visible short" {
		t.Errorf("got %q, want ordinary and short words unchanged", got)
	}
}

func FuzzMask(f *testing.F) {
	f.Add(`password="a" http://a:b@c token=x&password: 'y'`)
	f.Fuzz(func(t *testing.T, text string) {
		if len(In(text)) == 0 && !strings.Contains(text, Hidden) && Mask(text) != text && len(known.values) == 0 {
			t.Errorf("%q has no secret, but became %q", text, Mask(text))
		}
	})
}

func TestVariablesNeedOnlyContainASecretsName(t *testing.T) {
	for _, name := range []string{"API_TOKENS", "SECRETKEYBASE", "passwordhash", "DOCKER_CREDENTIALS_CONFIG", "SLACK_SECRET_URL", "DB_PASS"} {
		if !IsVariable(name) {
			t.Errorf("got false for %s, want true", name)
		}
	}
}
