package cluster

import (
	"context"
	"errors"
	"path/filepath"

	"rekindle/test/machine/kubernetes/images"
	"rekindle/test/machine/kubernetes/release"
	"rekindle/test/machine/nspawn"
)

// nginxConf lets nginx run in a container as any user.
const nginxConf = `user root;
daemon off;
pid /tmp/nginx.pid;
error_log /dev/stderr;
events {}
http {
  access_log /dev/stdout;
  server { listen 80; root /usr/share/nginx/html; }
}
`

// suiteImages returns the images that the conformance tests need besides agnhost and busybox. All share agnhost's layer, so a node unpacks
// only one. To add an image, put its files in that layer and name it after its Dockerfile in Kubernetes' test/images.
func suiteImages(ctx context.Context, p release.Programs, layer *images.Layer, tags func(string) []string) ([]images.Image, error) {
	base := filepath.Join(baseDir, "bookworm")
	nginx, err := nspawn.Layer(ctx, base, "nginx-light")
	if err != nil {
		return nil, err
	}
	err = errors.Join(
		layer.Take([]string{nginx, base}, "usr/sbin/nginx", "usr/share/nginx/html"),
		layer.Add("usr/local/bin/nnp", p.Path("nnp")),
		layer.Add("pause", p.Path("pause")),
		layer.Add("data.json", filepath.Join(p.Source, "test/images/nautilus/html/data.json")),
		layer.Add("nautilus.jpg", filepath.Join(p.Source, "test/images/nautilus/html/nautilus.jpg")),
	)
	layer.Mode("usr/local/bin/nnp", 0o4755) // nnp reports whether a process can gain privileges
	layer.Text("etc/nginx/nginx.conf", nginxConf)
	layer.Dir("var/lib/nginx", 0o777)
	layer.Dir("var/log/nginx", 0o777)
	return []images.Image{
		{Tags: tags("nautilus"), Entrypoint: []string{"/agnhost"}, Command: []string{"test-webserver"}},
		{Tags: tags("nginx"), Command: []string{"nginx"}},
		{Tags: tags("glibc-dns-testing"), Command: []string{"bash"}},
		{Tags: tags("nonewprivs"), Command: []string{"nnp"}},
		{Tags: tags("nonroot"), Command: []string{"bash"}, User: "1234"},
		{Tags: tags("pause"), Entrypoint: []string{"/pause"}, User: "65535:65535"},
	}, err
}

// kitten builds an image that only the mirror has, so nodes must pull it. The tests read just one line of its Alpine Linux base.
func kitten(o Options, p release.Programs, tags func(string) []string) error {
	layer := images.NewLayer()
	for _, name := range []string{"data.json", "kitten.jpg"} {
		if err := layer.Add(name, filepath.Join(p.Source, "test/images/kitten/html", name)); err != nil {
			return err
		}
	}
	layer.Text("etc/os-release", "NAME=\"Alpine Linux\"\n")
	return images.Write(filepath.Join(o.Dir, "kitten.tar"), images.Image{Tags: tags("kitten"), Layer: layer, Command: []string{"/none"}})
}
