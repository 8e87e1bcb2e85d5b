package internet

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"rekindle/operator/mirror"
)

// Files is a host's files, by path.
type Files struct {
	mu    sync.Mutex
	files map[string][]byte
	links map[string]string // paths of local files
}

func (f *Files) link(name, to string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.links == nil {
		f.links = map[string]string{}
	}
	f.links[name] = to
}

// ServeHTTP serves the files and supports range requests.
func (f *Files) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	data, link := f.files[r.URL.Path], f.links[r.URL.Path]
	f.mu.Unlock()
	if link != "" {
		http.ServeFile(w, r, link)
		return
	}
	if data == nil {
		http.NotFound(w, r)
		return
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
}

func (f *Files) get(name string) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.files[name]
}

// Put adds a file.
func (f *Files) Put(name string, data []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.files == nil {
		f.files = map[string][]byte{}
	}
	f.files[name] = data
}

// Release says where an upstream project publishes a file and its checksums.
type Release struct {
	Host, Path string
	Sums       string // path of the checksum file; .sha256 means a bare checksum
}

const github = "github.com"

// Releases returns the upstream files for the given versions and architecture, keyed by store path.
func Releases(kubernetes, etcd, arch string) map[string]Release {
	in := func(repository, version, file, sums string) Release {
		dir := "/" + repository + "/releases/download/v" + version + "/"
		return Release{github, dir + file, dir + sums}
	}
	all := map[string]Release{}
	for _, name := range []string{"kubelet", "kubectl"} {
		at := "/v" + kubernetes + "/bin/linux/" + arch + "/" + name
		all["kubernetes/v"+kubernetes+"/linux/"+arch+"/"+name] = Release{"dl.k8s.io", at, at + ".sha256"}
	}
	v := mirror.Versions
	containerd, plugins := "containerd-"+v["containerd"]+"-linux-"+arch+".tar.gz", "cni-plugins-linux-"+arch+"-v"+v["cni-plugins"]+".tgz"
	crictl := "crictl-v1.37.0-linux-" + arch + ".tar.gz"
	all["containerd/linux/"+arch+"/containerd.tar.gz"] = in("containerd/containerd", v["containerd"], containerd, containerd+".sha256sum")
	all["runc/linux/"+arch+"/runc"] = in("opencontainers/runc", v["runc"], "runc."+arch, "runc.sha256sum")
	all["cni-plugins/linux/"+arch+"/cni-plugins.tgz"] = in("containernetworking/plugins", v["cni-plugins"], plugins, plugins+".sha256")
	all["cri-tools/linux/"+arch+"/crictl.tar.gz"] = in("kubernetes-sigs/cri-tools", "1.37.0", crictl, crictl+".sha256")
	all["etcd-release/v"+etcd+"/linux/"+arch] = in("etcd-io/etcd", etcd, "etcd-v"+etcd+"-linux-"+arch+".tar.gz", "SHA256SUMS")
	provider := "/binaries/cloud-provider-aws/v1.37.0/linux/" + arch + "/ecr-credential-provider-linux-" + arch
	all["ecr-credential-provider/linux/"+arch+"/ecr-credential-provider"] = Release{"artifacts.k8s.io", provider, provider + ".sha256"}
	return all
}

// Publish serves a release's file and its checksums.
func (i *Internet) Publish(r Release, data []byte) {
	i.files(r.Host).Put(r.Path, data)
	i.publishSum(r, fmt.Sprintf("%x", sha256.Sum256(data)))
}

// PublishFile is like Publish for a local file.
func (i *Internet) PublishFile(r Release, name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return err
	}
	i.files(r.Host).link(r.Path, name)
	i.publishSum(r, fmt.Sprintf("%x", h.Sum(nil)))
	return nil
}

func (i *Internet) publishSum(r Release, sum string) {
	files := i.files(r.Host)
	if strings.HasSuffix(r.Sums, ".sha256") && !strings.Contains(r.Path, "cni-plugins") {
		files.Put(r.Sums, []byte(sum))
		return
	}
	before := files.get(r.Sums)
	if before == nil {
		before = []byte("-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n")
	}
	files.Put(r.Sums, fmt.Appendf(before, "%s  %s\n", sum, path.Base(r.Path)))
}

func (i *Internet) files(host string) *Files {
	handler, _ := i.host(host)
	files, ok := handler.(*Files)
	if !ok {
		files = &Files{}
		i.Serve(host, files)
	}
	return files
}

// PublishNoise serves releases filled with random bytes. A file's address seeds them, so no two files are equal. The etcd release is an
// archive of random files.
func (i *Internet) PublishNoise(releases map[string]Release) error {
	for object, release := range releases {
		noise := rand.NewChaCha8(sha256.Sum256([]byte(release.Host + release.Path)))
		random := func(size int) []byte {
			data := make([]byte, size)
			_, _ = noise.Read(data)
			return data
		}

		data := random(200_000)
		if strings.HasPrefix(object, "etcd-release/") {
			var err error
			dir := strings.TrimSuffix(path.Base(release.Path), ".tar.gz")
			if data, err = archive(map[string][]byte{dir + "/README.md": random(10), dir + "/etcd": random(5000), dir + "/etcdctl": random(3000),
				dir + "/etcdutl": random(2000)}); err != nil {
				return err
			}
		}
		i.Publish(release, data)
	}
	return nil
}

// PublishTools serves an etcd release that contains only no-op scripts.
func (i *Internet) PublishTools(release Release) error {
	dir, script := strings.TrimSuffix(path.Base(release.Path), ".tar.gz"), []byte("#!/bin/sh\n")
	data, err := archive(map[string][]byte{dir + "/etcd": script, dir + "/etcdctl": script, dir + "/etcdutl": script})
	if err == nil {
		i.Publish(release, data)
	}
	return err
}

// archive packs files into a tar.gz.
func archive(files map[string][]byte) ([]byte, error) {
	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	to := tar.NewWriter(zipped)
	for name, data := range files {
		if err := to.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: int64(len(data)), Mode: 0o755}); err != nil {
			return nil, err
		}
		if _, err := to.Write(data); err != nil {
			return nil, err
		}
	}
	err := errors.Join(to.Close(), zipped.Close())
	return out.Bytes(), err
}
