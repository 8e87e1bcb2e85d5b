package images

import (
	"archive/tar"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// TestOneLayer reads an archive of two images as containerd does.
func TestOneLayer(t *testing.T) {
	program, to := filepath.Join(t.TempDir(), "program"), filepath.Join(t.TempDir(), "images.tar")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	layer := NewLayer()
	if err := layer.Add("usr/bin/program", program); err != nil {
		t.Fatal(err)
	}
	layer.Mode("usr/bin/program", 0o4755)
	if err := Write(to, Image{Tags: []string{"a:1"}, Layer: layer, Command: []string{"program"}}, Image{Tags: []string{"b:1"}, User: "1234"}); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	archive, err := os.Open(to)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if filepath.Base(h.Name) != "layer.tar" {
			data, _ := io.ReadAll(r)
			files[h.Name] = string(data)
			continue
		}
		files[h.Name] = ""
		for inner := tar.NewReader(r); ; {
			h, err := inner.Next()
			if err != nil {
				t.Fatalf("the program is not in the layer: %v", err)
			}
			if h.Name == "usr/bin/program" {
				if h.Mode != 0o4755 {
					t.Errorf("its mode is %o", h.Mode)
				}
				break
			}
		}
	}
	var list []entry
	if err := json.Unmarshal([]byte(files["manifest.json"]), &list); err != nil || len(list) != 2 || len(files) != 4 {
		t.Fatalf("%d files, manifest %q: %v", len(files), files["manifest.json"], err)
	}
	for i, want := range []struct {
		user    string
		command int
	}{{"", 1}, {"1234", 0}} {
		var c config
		if err := json.Unmarshal([]byte(files[list[i].Config]), &c); err != nil {
			t.Fatal(err)
		}
		if _, ok := files[list[i].Layers[0]]; !ok || c.Config.User != want.user || len(c.Config.Cmd) != want.command {
			t.Errorf("%s: %+v", list[i].RepoTags, c)
		}
	}
}
