package images

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	kubelet "k8s.io/kubelet/config/v1beta1"

	"rekindle/agent/host"
)

// saved returns a `docker save` archive of an image with one layer and one file.
func saved(t *testing.T, names ...string) []byte {
	t.Helper()
	layer, config := layerOf(t, names...)
	manifest, err := json.Marshal([]map[string]any{{"Config": "config.json", "RepoTags": names, "Layers": []string{"layer.tar"}}})
	if err != nil {
		t.Fatal(err)
	}
	return tarOf(t, "layer.tar", layer, "config.json", config, "manifest.json", manifest)
}

func layerOf(t *testing.T, names ...string) (layer, config []byte) {
	t.Helper()
	layer = tarOf(t, "file", []byte(names[0]))
	return layer, fmt.Appendf(nil, `{"architecture":%q,"os":"linux","config":{},"rootfs":{"type":"layers","diff_ids":["sha256:%x"]}}`,
		runtime.GOARCH, sha256.Sum256(layer))
}

func idOf(t *testing.T, names ...string) string {
	t.Helper()
	_, config := layerOf(t, names...)
	return fmt.Sprintf("sha256:%x", sha256.Sum256(config))
}

// tarOf builds a tar archive from alternating names and contents.
func tarOf(t *testing.T, files ...any) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for i := 0; i < len(files); i += 2 {
		name, data := files[i].(string), files[i+1].([]byte)
		err := w.WriteHeader(&tar.Header{Name: name, Size: int64(len(data)), Mode: 0o644})
		if err == nil {
			_, err = w.Write(data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func write(t *testing.T, root, path string, data []byte) {
	t.Helper()
	real := filepath.Join(root, path)
	if err := errors.Join(os.MkdirAll(filepath.Dir(real), 0o755), os.WriteFile(real, data, 0o644)); err != nil {
		t.Fatal(err)
	}
}

// node sets up three archives: one with the sandbox image, one with two workload images, and a compressed one.
func node(t *testing.T) (*Importer, *containerd, []Archive) {
	t.Helper()
	root := t.TempDir()
	c := &containerd{images: map[string]string{}, archives: map[string][]string{
		Dir + "/pause.tar":    {"registry.k8s.io/pause:3.10"},
		Dir + "/apps.tar":     {"docker.io/library/web:1", "example.com/db:2"},
		Dir + "/proxy.tar.gz": {"registry.k8s.io/kube-proxy:v1"},
	}}
	var archives []Archive
	for _, path := range slices.Sorted(maps.Keys(c.archives)) {
		data := saved(t, c.archives[path]...)
		if strings.HasSuffix(path, ".gz") {
			var out bytes.Buffer
			w := gzip.NewWriter(&out)
			if _, err := w.Write(data); err != nil {
				t.Fatal(err)
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
			data = out.Bytes()
		}
		write(t, root, path, data)
		archives = append(archives, Archive{Path: path, SHA256: "sum-of-" + filepath.Base(path)})
	}
	return &Importer{Host: host.New(root), Run: c.run}, c, archives
}

func expect(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}

func keep(t *testing.T, k *Importer, archives []Archive) {
	t.Helper()
	if _, err := k.Sync(t.Context(), archives); err != nil {
		t.Fatal(err)
	}
}

// Required images are imported first, then the rest. Another sync does nothing.
func TestEachArchiveIsImportedOnce(t *testing.T) {
	k, c, archives := node(t)
	if _, err := k.ImportRequired(t.Context(), archives, []string{"registry.k8s.io/pause:3.10"}); err != nil {
		t.Fatal(err)
	}
	expect(t, "first", c.did(), "import "+Dir+"/pause.tar; import "+Dir+"/proxy.tar.gz")
	keep(t, k, archives)
	expect(t, "then", c.did(), "import "+Dir+"/apps.tar")
	keep(t, k, archives)
	expect(t, "again", c.did(), "")
	for name, labels := range c.images {
		if !strings.HasPrefix(name, "sha256:") && !strings.Contains(labels, pinnedLabel) {
			t.Errorf("%s is not pinned: %s", name, labels)
		}
	}
}

// Sync imports a missing image again, and pins an image that a pull has unpinned.
func TestLostImagesComeBack(t *testing.T) {
	k, c, archives := node(t)
	keep(t, k, archives)
	c.did()
	delete(c.images, "example.com/db:2")
	c.images["registry.k8s.io/pause:3.10"] = managedLabel
	keep(t, k, archives)
	expect(t, "removed by hand", c.did(), "import "+Dir+"/apps.tar; label registry.k8s.io/pause:3.10")
	clear(c.images)
	keep(t, k, archives)
	expect(t, "containerd's store is another one", c.did(), "import "+Dir+"/apps.tar; import "+Dir+"/pause.tar; import "+Dir+"/proxy.tar.gz")
}

// An image that is no longer in the store is removed, with all its names, once no container uses it.
func TestFormerImagesAreRemoved(t *testing.T) {
	k, c, archives := node(t)
	keep(t, k, archives)
	c.did()
	c.running = []string{"example.com/db:2"}
	rest := slices.DeleteFunc(slices.Clone(archives), func(a Archive) bool { return a.Path == Dir+"/apps.tar" })
	keep(t, k, rest)
	expect(t, "one is in use", c.did(), "remove docker.io/library/web:1; remove sha256:docker.io/library/web:1")
	c.running = nil
	keep(t, k, rest)
	expect(t, "none is in use", c.did(), "remove example.com/db:2; remove sha256:example.com/db:2")
	if _, ok := k.record.Archives["sum-of-apps.tar"]; ok {
		t.Error("the archive is still in the record")
	}
	keep(t, k, nil)
	expect(t, "the list of archives was lost", c.did(), "")
}

// A new version of an archive replaces the images of the same name without removing them.
func TestNewVersionOfAnArchive(t *testing.T) {
	k, c, archives := node(t)
	keep(t, k, archives)
	c.did()
	archives[0].SHA256 = "another"
	keep(t, k, archives)
	expect(t, "import", c.did(), "import "+Dir+"/apps.tar")
	keep(t, k, archives)
	expect(t, "again", c.did(), "")
}

func TestContainerdOneTakesNoLabels(t *testing.T) {
	k, c, archives := node(t)
	c.old = true
	keep(t, k, archives)
	c.did()
	for _, name := range []string{"docker.io/library/web:1", "registry.k8s.io/kube-proxy:v1"} {
		if !strings.Contains(c.images[name], pinnedLabel) {
			t.Errorf("%s: %q", name, c.images[name])
		}
	}
	keep(t, k, archives)
	expect(t, "again", c.did(), "")
}

// After a failed import, only the failed archive is imported again.
func TestFailedImport(t *testing.T) {
	k, c, archives := node(t)
	keep(t, k, archives[1:])
	c.did()
	c.broken = errors.New("no space left on device")
	_, err := k.Sync(t.Context(), archives)
	if err == nil || !strings.Contains(err.Error(), Dir+"/apps.tar: ctr images import: no space left on device") {
		t.Errorf("error: %v", err)
	}
	c.broken = nil
	keep(t, k, archives)
	expect(t, "again", c.did(), "import "+Dir+"/apps.tar")
}

func TestBadArchiveStopsNoOther(t *testing.T) {
	k, c, archives := node(t)
	k.Run = func(ctx context.Context, args ...string) ([]byte, error) {
		if args[len(args)-1] == Dir+"/apps.tar" { // the largest, so it comes first
			return nil, errors.New("content digest: not found")
		}
		if ctx.Err() != nil { // as exec.CommandContext
			return nil, ctx.Err()
		}
		return c.run(ctx, args...)
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	if _, err := k.Sync(t.Context(), archives); err == nil || !strings.Contains(err.Error(), "apps.tar: ctr images import: content digest") {
		t.Errorf("got the error %v, want that of apps.tar", err)
	}
	expect(t, "the others", c.did(), "import "+Dir+"/pause.tar; import "+Dir+"/proxy.tar.gz")
}

// noteOn returns the kubelet's pull record for the image that saved builds from names.
func noteOn(t *testing.T, k *Importer, names ...string) (note kubelet.ImagePulledRecord) {
	t.Helper()
	id := idOf(t, names...)
	data, err := k.Host.Read(pulledDir + "/" + pullRecordName(id))
	if errors.Is(err, fs.ErrNotExist) {
		return note
	}
	if err = errors.Join(err, json.Unmarshal(data, &note)); err != nil || note.ImageRef != id || note.Kind != "ImagePulledRecord" {
		t.Fatalf("%v: %s", err, data)
	}
	return note
}

// The kubelet reads its pull records at startup. By then they cover all images, except those in compressed archives that are imported
// later.
func TestKubeletIsToldFirst(t *testing.T) {
	k, _, archives := node(t)
	if _, err := k.ImportRequired(t.Context(), archives, []string{"registry.k8s.io/pause:3.10"}); err != nil {
		t.Fatal(err)
	}
	for name, note := range map[string]kubelet.ImagePulledRecord{
		"registry.k8s.io/pause":      noteOn(t, k, "registry.k8s.io/pause:3.10"),
		"docker.io/library/web":      noteOn(t, k, "docker.io/library/web:1", "example.com/db:2"),
		"example.com/db":             noteOn(t, k, "docker.io/library/web:1", "example.com/db:2"),
		"registry.k8s.io/kube-proxy": noteOn(t, k, "registry.k8s.io/kube-proxy:v1"),
	} {
		if !note.CredentialMapping[name].NodePodsAccessible {
			t.Errorf("%s is not for every pod: %+v", name, note)
		}
	}
}

// A bake records the contents of compressed archives, so a boot need not decompress them.
func TestBakedImagesAreKnown(t *testing.T) {
	k, _, archives := node(t)
	if _, err := k.Import(t.Context(), archives); err != nil {
		t.Fatal(err)
	}
	for _, a := range archives {
		write(t, k.Host.Root(), a.Path, []byte("not read again"))
	}
	if _, err := k.ImportRequired(t.Context(), archives, nil); err != nil {
		t.Fatal(err)
	}
	if note := noteOn(t, k, "registry.k8s.io/kube-proxy:v1"); !note.CredentialMapping["registry.k8s.io/kube-proxy"].NodePodsAccessible {
		t.Errorf("%+v", note)
	}
}

// Images that an older agent recorded without IDs get pull records and are not imported again.
func TestRecordWithoutIDs(t *testing.T) {
	k, c, archives := node(t)
	keep(t, k, archives)
	c.did()
	write(t, k.Host.Root(), RecordPath, []byte(`{"version": 1, "archives": {
		"sum-of-apps.tar": {"path": "`+Dir+`/apps.tar", "images": ["docker.io/library/web:1", "example.com/db:2"]},
		"sum-of-pause.tar": {"path": "`+Dir+`/pause.tar", "images": ["registry.k8s.io/pause:3.10"]},
		"sum-of-proxy.tar.gz": {"path": "`+Dir+`/proxy.tar.gz", "images": ["registry.k8s.io/kube-proxy:v1"]}}}`))
	if err := os.RemoveAll(filepath.Join(k.Host.Root(), pulledDir)); err != nil {
		t.Fatal(err)
	}
	if _, err := k.ImportRequired(t.Context(), archives, nil); err != nil {
		t.Fatal(err)
	}
	expect(t, "imports", c.did(), "")
	if note := noteOn(t, k, "registry.k8s.io/kube-proxy:v1"); !note.CredentialMapping["registry.k8s.io/kube-proxy"].NodePodsAccessible {
		t.Errorf("%+v", note)
	}
}

// Every pod may use the store's images, even if the kubelet has recorded failed pulls. The rest of the pull record is preserved.
func TestKubeletIsTold(t *testing.T) {
	k, _, archives := node(t)
	id := idOf(t, "docker.io/library/web:1", "example.com/db:2")
	write(t, k.Host.Root(), pulledDir+"/"+pullRecordName(id),
		fmt.Appendf(nil, `{"imageRef":%q,"credentialMapping":{"other":{"kubernetesSecrets":[{"name":"s"}]}}}`, id))
	keep(t, k, archives)
	note := noteOn(t, k, "docker.io/library/web:1", "example.com/db:2")
	for _, name := range []string{"web", "library/web", "docker.io/web", "docker.io/library/web"} {
		if !note.CredentialMapping[name].NodePodsAccessible {
			t.Errorf("%s is not for every pod: %+v", name, note)
		}
	}
	if len(note.CredentialMapping["other"].KubernetesSecrets) != 1 {
		t.Errorf("note: %+v", note)
	}
}

// In an OCI layout, an image name points to a manifest or to an index with one manifest per platform.
func TestOCILayout(t *testing.T) {
	file := filepath.Join(t.TempDir(), "layout.tar")
	err := os.WriteFile(file, tarOf(t,
		"oci-layout", []byte(`{"imageLayoutVersion":"1.0.0"}`),
		"blobs/sha256/one", []byte(`{"config":{"digest":"sha256:c1"}}`),
		"blobs/sha256/strange", []byte(`{"config":{"digest":"sha256:c2"}}`),
		"blobs/sha256/mine", []byte(`{"config":{"digest":"sha256:c3"}}`),
		"blobs/sha256/all", fmt.Appendf(nil, `{"manifests":[{"digest":"sha256:strange","platform":{"os":"linux","architecture":"s390x"}},
			{"digest":"sha256:mine","platform":{"os":"linux","architecture":%q}}]}`, runtime.GOARCH),
		"index.json", []byte(`{"manifests":[
			{"digest":"sha256:one","annotations":{"io.containerd.image.name":"example.com/one:1"}},
			{"digest":"sha256:all","annotations":{"org.opencontainers.image.ref.name":"example.com/all:1"}},
			{"digest":"sha256:lost","annotations":{"io.containerd.image.name":"example.com/lost:1"}},
			{"digest":"sha256:one","annotations":{"org.opencontainers.image.ref.name":"latest"}}]}`),
	), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	ids, err := listArchive(file, false)
	want := map[string]string{"example.com/one:1": "sha256:c1", "example.com/all:1": "sha256:c3", "example.com/lost:1": ""}
	if err != nil || !maps.Equal(ids, want) {
		t.Errorf("%v %v, want %v", ids, err, want)
	}
}

// The time to read an archive is bounded by its size, even with cyclic or malformed metadata.
func FuzzArchived(f *testing.F) {
	loop := fmt.Sprintf(`{"manifests":[%s{"digest":"sha256:a"}]}`, strings.Repeat(`{"digest":"sha256:a"},`, 1000))
	f.Add([]byte(loop), []byte(`{"manifests":[{"digest":"sha256:a","annotations":{"io.containerd.image.name":"a/b:1"}}]}`), []byte(`[]`))
	f.Add([]byte(`{"config":{"digest":"sha256:c"}}`), []byte(` {"manifests":null}`), []byte("\n"+`[{"Config":"blobs/sha256/a","RepoTags":["web",""]}]`))
	f.Fuzz(func(t *testing.T, blob, index, manifest []byte) {
		file := filepath.Join(t.TempDir(), "archive.tar")
		if err := os.WriteFile(file, tarOf(t, "blobs/sha256/a", blob, "index.json", index, "manifest.json", manifest), 0o600); err != nil {
			t.Fatal(err)
		}
		ids, err := listArchive(file, false)
		for name, id := range ids {
			if err != nil || name == "" || id != "" && len(nameVariants(name)) == 0 {
				t.Errorf("%q is %q: %v", name, id, err)
			}
		}
	})
}

func TestFullNames(t *testing.T) {
	for name, want := range map[string]string{
		"nginx": "docker.io/library/nginx:latest", "a/b:1": "docker.io/a/b:1", "docker.io/nginx:1": "docker.io/library/nginx:1",
		"localhost:5000/x": "localhost:5000/x:latest", "registry.k8s.io/pause:3.10": "registry.k8s.io/pause:3.10",
	} {
		expect(t, name, FullName(name), want)
	}
}
