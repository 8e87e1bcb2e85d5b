package mirror

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/internal/human"
)

// LookUp requests the size and checksum of every missing item. It returns ErrUnavailable if a required item is not available.
func (m *Mirror) LookUp(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(4 * m.Parallel)
	for _, i := range m.items {
		group.Go(func() error {
			if i.err = m.lookUp(ctx, i); i.err != nil {
				i.Error = i.err.Error()
			}
			return context.Cause(ctx)
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	var missing []*item
	required := m.items[:0]
	for _, i := range m.items {
		if i.replaces = i.err == nil && !i.Here && m.differs(m.lock.find(i.Path)); i.replaces {
			m.Notices = append(m.Notices, fmt.Sprintf("%s is not the file that %s names, so it is replaced, and kept in %s. "+
				"To publish a file of your own, delete its entry from %[2]s", filepath.Join(m.Dir, i.Path), assets.MirrorLock, replacedDir))
		}
		if without := m.optionalNotice(i); without != "" {
			m.Notices = append(m.Notices, without)
			continue
		}
		if i.guessed && i.err != nil {
			m.noteNotGathered(fmt.Sprintf("%s is in a custom resource, but is not available (%v): if no pod runs it, list it in images.skip", i.From, i.err))
			continue
		}
		required = append(required, i)
		if i.err != nil {
			missing = append(missing, i)
		}
	}
	m.items = required
	if len(missing) > 0 {
		return fmt.Errorf("%w:\n  %s", ErrUnavailable, strings.Join(describeMissing(missing), "\n  "))
	}
	return nil
}

// describeMissing returns a line for each item, but only one for all of a host that cannot be reached.
func describeMissing(items []*item) (lines []string) {
	byHost, counts := map[string]error{}, map[string]int{}
	for _, i := range items {
		host, cause := unreachable(i.err)
		if cause == nil {
			lines = append(lines, i.Path+": "+i.Error)
			continue
		}
		byHost[host] = cause
		counts[host]++
	}

	for _, host := range sortedKeys(byHost) {
		lines = append(lines, fmt.Sprintf("%s, for %s: %v; set HTTPS_PROXY, or give --mirror %s=URL", host, human.Count(counts[host], "file", "files"), byHost[host], host))
	}
	return lines
}

// unreachable returns the host to which no connection could be made, and why. The cause is nil for any other error.
func unreachable(err error) (host string, cause error) {
	request, isRequest := errors.AsType[*url.Error](err)
	network, isNetwork := errors.AsType[*net.OpError](err)
	if !isRequest || !isNetwork || network.Op != "dial" && network.Op != "proxyconnect" {
		return "", nil
	}
	address, errAddress := url.Parse(request.URL)
	if errAddress != nil {
		return "", nil
	}
	return address.Host, network
}

// optionalNotice returns the notice for an optional program that is not available, or "" for any other item.
func (m *Mirror) optionalNotice(i *item) string {
	if len(i.programs) == 0 || i.err == nil || optional[i.programs[0].name] == "" {
		return ""
	}
	why := "is not published for Kubernetes " + m.Config.Kubernetes.Version
	if !errors.Is(i.err, errAbsent) {
		why = fmt.Sprintf("is not available (%v)", i.err)
	}
	return fmt.Sprintf("%s %s. Without it, %s. If you have the program, save it as %s",
		i.programs[0].name, why, optional[i.programs[0].name], filepath.Join(m.Dir, i.Path))
}

func (m *Mirror) lookUp(ctx context.Context, i *item) error {
	if i.isServed() {
		return m.lookUpServed(ctx, i)
	}
	known := m.lock.find(i.Path)
	if i.chart != nil {
		return m.lookUpChart(ctx, i)
	}
	if known != nil && !m.Update && m.matchesLock(i, known) {
		i.Item = *known
		if len(i.programs) > 0 && i.program.member == "" {
			i.SHA256 = strings.TrimPrefix(i.Digest, "sha256:")
		}
		if i.Here = m.present(&i.Item); i.Here || len(i.programs) > 0 { // a missing image still needs its manifests
			return nil
		}
	}
	if len(i.programs) == 0 {
		return m.lookUpImage(ctx, i)
	}
	var errs []error
	for _, p := range i.programs {
		err := m.lookUpProgram(ctx, i, p)
		if err == nil {
			return nil
		}
		if errs = append(errs, err); !errors.Is(err, errAbsent) {
			break
		}
	}
	if name := i.programs[0].name; errors.Is(errs[0], errAbsent) && name != "kubernetes" && name != "etcd" {
		errs = append(errs, fmt.Errorf("choose another version with --use %s=VERSION", name))
	}
	return errors.Join(errs...)
}

// matchesLock reports whether the lock file entry matches the wanted item. If so, it selects the entry's version.
func (m *Mirror) matchesLock(i *item, known *Item) bool {
	if len(i.programs) == 0 {
		return known.From == i.From
	}
	for _, p := range i.programs {
		if p.address == known.From {
			i.program = p
			return true
		}
	}
	return false
}

func (m *Mirror) lookUpProgram(ctx context.Context, i *item, p program) error {
	size, err := m.upstream.size(ctx, p.address)
	if err != nil {
		return err
	}
	sum, err := m.upstream.sum(ctx, p)
	if err != nil {
		return err
	}
	i.program, i.From, i.Size, i.Digest, i.SHA256 = p, p.address, size, "sha256:"+sum, ""
	if p.member == "" {
		i.SHA256 = sum
	}
	m.compare(i)
	return nil
}

func (m *Mirror) lookUpImage(ctx context.Context, i *item) (err error) {
	i.image, err = m.upstream.image(ctx, i.From, i.arch, i.Digest)
	if other := etcdsOwnImage(i.From, m.Config); other != "" && errors.Is(err, errdef.ErrNotFound) {
		if found, errOther := m.upstream.image(ctx, other, i.arch, i.Digest); errOther == nil {
			found.name, i.image, err = i.From, found, nil
		}
	}
	if err != nil {
		return fmt.Errorf("%w%s", err, human.When(!mayPass(err), imageRemedy(i.From, m.Config)))
	}
	i.Digest, i.Size = i.image.root.Digest.String(), 0
	for _, part := range i.image.parts {
		i.Size += part.Size
	}
	m.compare(i)
	return nil
}

// mayPass reports whether an error says nothing about the image: the registry is unreachable, overloaded or broken.
func mayPass(err error) bool {
	_, offline := unreachable(err)
	answer, answered := errors.AsType[*errcode.ErrorResponse](err)
	return offline != nil || answered && (answer.StatusCode == http.StatusTooManyRequests || answer.StatusCode >= http.StatusInternalServerError)
}

// etcdsOwnImage returns the etcd project's name for the default image of etcd, and "" for any other image. The project pushes it with
// each release, while Kubernetes' registry gets only some versions, by hand (kubernetes/k8s.io#9672).
func etcdsOwnImage(name string, c *config.Config) string {
	version := strings.TrimPrefix(c.Etcd.Version, "v")
	if c.Etcd.Image != "" || name != "registry.k8s.io/etcd:"+version+"-0" {
		return ""
	}
	return "gcr.io/etcd-development/etcd:v" + version
}

// imageRemedy returns the end of the error for an image that is not available. The tags of etcd's image follow its releases late, or never.
func imageRemedy(name string, c *config.Config) string {
	if strings.HasPrefix(name, c.Kubernetes.ImageRepository+"/etcd:") {
		return "; set etcd.image to one that exists, such as gcr.io/etcd-development/etcd:v" + c.Etcd.Version
	}
	if strings.HasPrefix(name, c.Kubernetes.ImageRepository+"/") {
		return ""
	}
	return "; if nodes do not need it, list it in images.skip"
}

// compare sets i.Here if the resolved item is already in the directory.
func (m *Mirror) compare(i *item) {
	if known := m.lock.find(i.Path); known != nil && known.From == i.From && known.Digest == i.Digest {
		i.SHA256 = known.SHA256
	}
	i.Here = m.present(&i.Item)
}

// differs reports whether the directory has another file than a lock's entry, which may be nil. Version control carries the lock and not
// the downloads, so that happens after each pull.
func (o *Options) differs(known *Item) bool {
	if known == nil || known.SHA256 == "" || known.isServed() {
		return false
	}
	sum, err := fileSHA256(filepath.Join(o.Dir, filepath.FromSlash(known.Path)))
	return err == nil && sum != known.SHA256
}

// present reports whether the item's file is in the directory and complete.
func (m *Mirror) present(i *Item) bool {
	if i.SHA256 == "" || i.isServed() {
		return false
	}
	sum, err := fileSHA256(filepath.Join(m.Dir, filepath.FromSlash(i.Path)))
	return err == nil && sum == i.SHA256
}

// fileSHA256 returns the SHA-256 of a file, in hex.
func fileSHA256(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return fmt.Sprintf("%x", h.Sum(nil)), err
}
