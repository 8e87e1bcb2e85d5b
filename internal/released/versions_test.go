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

func TestHasSetting(t *testing.T) {
	for _, c := range []struct {
		agent, field string
		want         bool
	}{
		{"1dc4a70", "files[]", true},
		{"a5a9b47a", "rollout.window", true},
		{"2c20964965fb", "rollout.soak", false},
		{"2c20964965fb", "node.labels.*", true},
		{"0.1.0", "rollout.soak", true},
		{"0.1.0+20270103103901.g25ecac26f1d0", "rollout.soak", true},
		{"0.1.0", "rollout.so", false},
	} {
		if got := HasSetting(c.agent, c.field); got != c.want {
			t.Errorf("HasSetting(%q, %q): got %t, want %t", c.agent, c.field, got, c.want)
		}
	}
}
