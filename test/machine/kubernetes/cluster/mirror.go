package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/random"

	"rekindle/agent/config"
	"rekindle/test/fake/internet"
	"rekindle/test/machine/kubernetes/images"
	"rekindle/test/machine/nspawn"
)

// own lists the image archives that the operator supplies. `rekindle mirror` downloads everything else.
var own = []string{"minion/agnhost.tar", "minion/busybox.tar"}

// Mirror fills a new assets directory as a first-time user would: it adds cluster.yaml, add-ons and custom images, then runs `rekindle
// mirror`. The run's binaries and images are served at their upstream URLs, the images by Docker's Distribution registry. Mirror returns
// options that use the new directory, and the command's output and duration.
func Mirror(ctx context.Context, o Options) (mirrored Options, output string, took time.Duration, err error) {
	etcdVersion := cmp.Or(o.Versions.Etcd, config.Default().Etcd.Version)
	mirrored = o
	mirrored.Assets = filepath.Join(o.Dir, "mirrored")
	if err := begin(o, mirrored); err != nil {
		return o, "", 0, err
	}
	i, err := internet.Open(ctx, o.Dir)
	if err != nil {
		return o, "", 0, err
	}
	defer func() { err = errors.Join(err, i.Close()) }()
	for object, release := range internet.Releases(o.Versions.Kubernetes, etcdVersion, runtime.GOARCH) {
		path := filepath.Join(o.assets(), object)
		if strings.HasPrefix(object, "etcd-release/") {
			if err := i.PublishTools(release); err != nil {
				return o, "", 0, err
			}
			continue
		}
		if _, err := os.Stat(path); err != nil {
			continue // crictl, and the credential provider for ECR
		}
		if err := i.PublishFile(release, path); err != nil {
			return o, "", 0, err
		}
	}
	end, err := serveDistribution(ctx, o, i)
	if err != nil {
		return o, "", 0, err
	}
	defer end()
	if err := o.pushAll(ctx, i); err != nil {
		return o, "", 0, err
	}
	cmd := exec.CommandContext(ctx, o.Binary, "mirror", mirrored.Assets, "--ca-file", i.CA, "--role", "master,minion")
	cmd.Env = append(os.Environ(), i.Env()...)
	start := time.Now()
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("rekindle mirror: %w\n%s", err, out)
	}
	return mirrored, string(out), time.Since(start), err
}

// begin copies the files that `rekindle mirror` does not download.
func begin(from, to Options) error {
	files := []string{from.assets() + "/cluster.yaml"}
	for _, image := range own {
		files = append(files, from.image(image))
	}
	addons, err := filepath.Glob(filepath.Join(from.assets(), "addons", "*"))
	if err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(to.image("minion"), 0o755), copyFile(filepath.Join(from.Dir, "s3list.tar"), to.image("minion/s3list.tar"))); err != nil {
		return err
	}
	for _, file := range append(files, addons...) {
		target := filepath.Join(to.assets(), strings.TrimPrefix(file, from.assets()))
		if err := errors.Join(os.MkdirAll(filepath.Dir(target), 0o755), copyFile(file, target)); err != nil {
			return err
		}
	}
	return nil
}

// S3List is an image whose program lists a bucket: see s3list.
const S3List = "example.com/rekindle/s3list:1"

// mirrorTools prepares the parts of Mirror that need the network or the Go toolchain.
func mirrorTools(ctx context.Context, o Options) error {
	if _, err := dockerRegistry(ctx); err != nil {
		return err
	}
	program := filepath.Join(o.Dir, "s3list")
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-ldflags", "-s -w", "-o", program, "./machine/kubernetes/s3list")
	build.Dir, build.Env = o.Module, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	layer := images.NewLayer()
	if err := layer.Add("s3list", program); err != nil {
		return err
	}
	return images.Write(program+".tar", images.Image{Tags: []string{S3List}, Layer: layer, Entrypoint: []string{"/s3list"}})
}

// boto3 prints the paths of the AWS SDK for Python and its dependencies.
const boto3 = `import boto3, botocore, s3transfer, jmespath, dateutil, six, urllib3
for m in boto3, botocore, s3transfer, jmespath, dateutil, six, urllib3: print(m.__path__[0] if getattr(m, "__path__", None) else m.__file__)`

// CopyBoto3 copies the AWS SDK from the host's Python installation.
func CopyBoto3(ctx context.Context, to string) error {
	found, err := exec.CommandContext(ctx, "python3", "-c", boto3).CombinedOutput()
	if err != nil {
		return fmt.Errorf("AWS' SDK for Python is missing (python3 -m pip install boto3): %w\n%s", err, found)
	}
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	args := append([]string{"-r", "--target-directory=" + to}, strings.Fields(string(found))...)
	if out, err := exec.CommandContext(ctx, "cp", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// dockerRegistry returns a directory with Debian's docker-registry package. The first call creates it and needs the network.
func dockerRegistry(ctx context.Context) (string, error) {
	return nspawn.Layer(ctx, filepath.Join(baseDir, "bookworm"), "docker-registry")
}

// serveDistribution serves registry.k8s.io with Debian's docker-registry.
func serveDistribution(ctx context.Context, o Options, i *internet.Internet) (end func(), err error) {
	tree, err := dockerRegistry(ctx)
	if err != nil {
		return nil, err
	}
	free, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	address := free.Addr().String()
	dir, config := filepath.Join(o.Dir, "distribution"), filepath.Join(o.Dir, "distribution.yaml")
	text := fmt.Sprintf("version: 0.1\nlog: {level: error, accesslog: {disabled: true}}\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: %q}\n", dir, address)
	if err := errors.Join(free.Close(), os.WriteFile(config, []byte(text), 0o644)); err != nil {
		return nil, err
	}
	registry := exec.CommandContext(ctx, filepath.Join(tree, "usr/bin/docker-registry"), "serve", config)
	said := &strings.Builder{}
	registry.Stderr = said
	if err := registry.Start(); err != nil {
		return nil, err
	}
	ended, result := make(chan struct{}), error(nil)
	go func() {
		result = registry.Wait()
		close(ended)
	}()
	end = func() {
		_ = registry.Process.Kill()
		<-ended
		_ = os.RemoveAll(dir)
	}
	for {
		connection, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			_ = connection.Close()
			break
		}
		select {
		case <-ended:
			return nil, fmt.Errorf("docker-registry: %w\n%s", result, said)
		case <-time.After(20 * time.Millisecond):
		}
	}
	i.Serve("registry.k8s.io", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address}))
	return end, nil
}

// pushAll pushes the images in the run's archives. It adds a second architecture to each, because upstream images are multi-arch.
func (o Options) pushAll(ctx context.Context, i *internet.Internet) error {
	other, err := random.Image(1000, 1)
	if err != nil {
		return err
	}
	return filepath.WalkDir(o.image(""), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || slices.ContainsFunc(own, func(name string) bool { return o.image(name) == path }) {
			return err
		}
		return eachImage(path, func(tag name.Tag, image v1.Image) error {
			return i.Push(ctx, tag.Name(), image, map[string]v1.Image{"s390x": other})
		})
	})
}
