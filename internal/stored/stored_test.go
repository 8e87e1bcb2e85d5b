package stored

import "testing"

// deflatedJSON is {} in a block without compression (RFC 1951).
const deflatedJSON = Frame + "\x01sum!\x02\x01\x02\x00\xfd\xff{}"

func TestObject(t *testing.T) {
	for value, want := range map[string]string{
		"{}": "{}", "k8s\x00a": "k8s\x00a", Frame + "\x00sum!{}": "{}", deflatedJSON: "{}",
		"": "", "k8s:enc:aescbc:": "", Frame: "", Frame + "\x02sum!{}": "", deflatedJSON[:len(deflatedJSON)-1]: "",
	} {
		if got, err := Object([]byte(value)); string(got) != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q and %v, want %q", value, got, err, want)
		}
	}
}

func FuzzObject(f *testing.F) {
	f.Add([]byte(deflatedJSON))
	f.Fuzz(func(t *testing.T, value []byte) {
		if object, err := Object(value); err == nil && (len(object) == 0 || len(object) > max(len(value), maxSize)) {
			t.Errorf("got %d bytes", len(object))
		}
	})
}
