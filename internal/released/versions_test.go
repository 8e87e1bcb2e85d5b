package released

import "testing"

func TestIsOlder(t *testing.T) {
	ordered := []string{"2c20964965fb", "0.1.0", "0.1.0+20270103103901.g25ecac26f1d0", "0.1.0+20270104000000.g0a", "v0.2.0", "0.10.0"}
	for i, a := range ordered {
		for j, b := range ordered {
			if got := IsOlder(a, b); got != (i < j) {
				t.Errorf("IsOlder(%q, %q): got %t", a, b, got)
			}
		}
	}
}

func TestIsUnsupported(t *testing.T) {
	for want, agents := range map[bool][]string{
		true:  {"1dc4a70", "a5a9b47af37e", "2c20964965fb-dirty", "a1f26e0", "0.1.0", "v0.1.0", "0.1.0+20270103103901.g25ecac26f1d0"},
		false: {"", "unknown", "v0.0.0-test", "e6c0506", "0123456-dirty", Last, LastVersion, LastVersion + "+20270109000000.g1dc4a70-dirty", "1.0.0"},
	} {
		for _, agent := range agents {
			if got := IsUnsupported(agent); got != want {
				t.Errorf("IsUnsupported(%q): got %t, want %t", agent, got, want)
			}
		}
	}
}

func TestHasSetting(t *testing.T) {
	for field, want := range map[string]bool{"files[]": true, "rollout.soak": true, "node.labels.*": true, "rollout.so": false} {
		if got := HasSetting(field); got != want {
			t.Errorf("HasSetting(%q): got %t, want %t", field, got, want)
		}
	}
}
