package assets

import (
	"bytes"
	"encoding/json"
	"testing"

	"rekindle/agent/store/storekey"
)

func labelOf(elements string) string { return objectOf(labelDir+"/"+elements, 0, sha256Of(nil)) }

// Agents of 0.2.0 reject a manifest with any other field than these.
func TestTheLastReleaseReadsTheManifest(t *testing.T) {
	target := newTarget(t)
	publishTo(t, target, nil, version("one"))
	publishTo(t, target, nil, map[string][]byte{".a": []byte("1"), ".publication.txt": []byte("2"), "z": []byte("3")})

	var released struct {
		Version int
		Objects []struct {
			Path, SHA256 string
			Size         int64
			Chunks       []struct{ SHA256, BLAKE3 string }
		}
	}
	decoder := json.NewDecoder(bytes.NewReader(stored(t, target, storekey.Manifest)))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&released); err != nil {
		t.Fatal(err)
	}
	if len(released.Objects) != 4 {
		t.Errorf("got %+v, want three files and the label", released.Objects)
	}

	if got := opened(t, Options{Sources: []Source{target}}).State().Objects; got != 3 {
		t.Errorf("this agent sees %d objects, want 3", got)
	}
}

func TestParseLabel(t *testing.T) {
	const good = "serial=7/time=20260102T150405Z"
	m, err := ParseManifest([]byte(manifestOf(labelOf(good + "/later=x"))))
	if err != nil || m.label.serial != 7 || len(m.Objects) != 0 {
		t.Fatalf("got %+v, %v; want serial 7 and no objects", m, err)
	}
	if data, err := m.Encode(); !bytes.Contains(data, []byte(good+"/later=x")) {
		t.Errorf("the encoding lost a key: %s, %v", data, err)
	}

	for name, text := range map[string]string{
		"no serial":       manifestOf(labelOf("time=20260102T150405Z")),
		"serial 0":        manifestOf(labelOf("serial=0/time=20260102T150405Z")),
		"no time":         manifestOf(labelOf("serial=7")),
		"a key twice":     manifestOf(labelOf(good + "/serial=8")),
		"no value":        manifestOf(labelOf(good + "/later")),
		"a short digest":  manifestOf(labelOf(good + "/previous=abc")),
		"two labels":      manifestOf(labelOf(good), labelOf("serial=8/time=20260102T150405Z")),
		"content":         manifestOf(objectOf(labelDir+"/"+good, 1, zeros)),
		"only the prefix": manifestOf(objectOf(labelDir, 0, sha256Of(nil))),
	} {
		if m, err := ParseManifest([]byte(text)); err == nil {
			t.Errorf("%s: accepted as %+v", name, m)
		}
	}
}
