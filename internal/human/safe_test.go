package human

import (
	"strings"
	"testing"
	"unicode"

	"sigs.k8s.io/yaml"
)

func FuzzText(f *testing.F) {
	for _, seed := range []string{"plain", "a\x1b[31m", "It\u00e2\u0080\u0099s", "a\u202eb\r\n", "\ufeff\x7f", "\u0085", "\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := OneLine(text); strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("got %q, want no control character", got)
		}

		want := string([]rune(text))
		data, err := YAML([]string{"x" + want})
		var got []string
		if err == nil {
			err = yaml.Unmarshal(data, &got)
		}
		if err != nil || got[0] != "x"+want {
			t.Errorf("YAML of %q reads as %q, %v", want, got, err)
		}
	})
}
