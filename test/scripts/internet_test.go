package scripts

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"rekindle/test/fake/internet"
)

// openInternet starts the hosts that `rekindle mirror` downloads from. Small files stand in for programs and images.
func openInternet(s script, args []string) error {
	ctx := context.Background()
	i, err := internet.Open(ctx, s.Getenv("WORK"))
	if err != nil {
		return err
	}
	s.internet = i
	s.Defer(func() { s.Check(i.Close()) })
	s.Setenv("HTTPS_PROXY", i.Proxy)
	s.Setenv("HTTP_PROXY", i.Proxy)
	s.Setenv("CA", i.CA)
	i.Registry("registry.k8s.io")
	i.Mirror("mirror.example")
	i.TokenMirror("token.example")
	for _, arch := range []string{"amd64", "arm64"} {
		err = errors.Join(err, i.PublishNoise(internet.Releases("1.37.3", "3.6.16", arch)))
	}
	if slices.Contains(args, "patched-runc") {
		const dir = "/opencontainers/runc/releases/download/v1.5.99/"
		err = errors.Join(err, i.PublishNoise(map[string]internet.Release{
			"runc/linux/amd64/runc": {Host: "github.com", Path: dir + "runc.amd64", Sums: dir + "runc.sha256sum"},
		}))
	}
	if slices.Contains(args, "addons") {
		i.Registry("public.ecr.aws")
		err = errors.Join(err, i.PushNoise(ctx, "public.ecr.aws/of-a-chart:1", "registry.k8s.io/networking/kube-network-policies:v1.2.0"))
	}
	images := []string{"pause:3.10.1", "etcd:3.6.16-0", "coredns/coredns:v1.14.6"}
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy"} {
		images = append(images, name+":v1.37.3")
		if slices.Contains(args, "next-minor") {
			images = append(images, name+":v1.38.0")
		}
	}
	if slices.Contains(args, "next-minor") {
		next := internet.Releases("1.38.0", "3.6.16", "amd64")
		maps.DeleteFunc(next, func(object string, _ internet.Release) bool { return !strings.HasPrefix(object, "kubernetes/") })
		err = errors.Join(err, i.PublishNoise(next))
	}
	if slices.Contains(args, "unpromoted-etcd") {
		i.Registry("gcr.io")
		images = slices.Delete(images, 1, 2)
		err = errors.Join(err, i.PushNoise(ctx, "gcr.io/etcd-development/etcd:v3.6.16"))
	}
	for _, name := range images {
		err = errors.Join(err, i.PushNoise(ctx, "registry.k8s.io/"+name))
	}
	return err
}

// spoil injects a fault into a host's next responses.
func spoil(s script, args []string) error {
	if len(args) != 3 || s.internet == nil {
		return errors.New("usage, after internet: spoil HOST EFFECT COUNT")
	}
	count, err := strconv.ParseInt(args[2], 10, 64)
	if err != nil {
		return err
	}
	return s.internet.Fault(args[0], args[1], count)
}

// publishChart serves a text as a chart's archive.
func publishChart(s script, args []string) error {
	if len(args) != 4 || s.internet == nil {
		return errors.New("usage, after internet: chart REPOSITORY NAME VERSION TEXT")
	}
	return s.internet.PublishChart(context.Background(), args[0], args[1], args[2], []byte(args[3]))
}
