package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/images/catalog"
)

// headerWithin is how long a response's header may wait for the store. containerd gives up after 30 s.
const headerWithin = 20 * time.Second

// Publications yields the publications to search, in their order. With fresh, the newest is that of this moment.
type Publications func(ctx context.Context, fresh bool) iter.Seq[*assets.Store]

// Handler is the registry.
type Handler struct {
	publications Publications
	logger       *slog.Logger
	buffers      *buffers
}

// NewHandler returns a registry with the images of these publications.
func NewHandler(publications Publications, logger *slog.Logger) *Handler {
	return &Handler{publications: publications, logger: logger, buffers: newBuffers()}
}

var route = regexp.MustCompile(`^/v2/(.+)/(manifests|blobs|tags)/([^/]+)$`)

// ServeHTTP implements http.Handler. containerd names the registry in the parameter ns; other clients put it before the repository.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	client, _ := netip.ParseAddrPort(r.RemoteAddr)
	parts := route.FindStringSubmatch(r.URL.Path)
	switch {
	case !client.Addr().IsLoopback(): // kube-proxy sets route_localnet, which lets packets from pods reach 127.0.0.1
		refuse(w, http.StatusForbidden, "DENIED", "only this node may pull")
		return
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		refuse(w, http.StatusMethodNotAllowed, "UNSUPPORTED", "this registry is read-only: use `rekindle images add`, and publish")
		return
	case r.URL.Path == "/v2/":
		reply(w, http.StatusOK, struct{}{})
		return
	case parts == nil:
		refuse(w, http.StatusNotFound, "UNSUPPORTED", "there is no such endpoint")
		return
	}

	repository := path.Join(r.URL.Query().Get("ns"), parts[1])
	switch parts[2] {
	case "manifests":
		h.serveManifest(w, r, repository, parts[3])
	case "blobs":
		h.serveBlob(w, r, repository, parts[3])
	default:
		h.serveTags(w, r, repository)
	}
}

// find returns what a tag or a digest names, or a nil store. It knows no digest in another registry's repository, so that those pulls
// never wait for the store.
func (h *Handler) find(ctx context.Context, repository, reference string, fresh bool) (*assets.Store, assets.Object) {
	names := catalog.Tags + repository
	file := names + ":" + reference
	if sum, isDigest := strings.CutPrefix(reference, "sha256:"); isDigest {
		file = catalog.Blobs + sum
	}

	for s := range h.publications(ctx, fresh) {
		m := s.Manifest()
		o, _ := m.Lookup(file)
		if o.SHA256 != "" && len(m.WithPrefix(names+":"))+len(m.WithPrefix(names+"@")) > 0 {
			return s, o
		}
	}
	return nil, assets.Object{}
}

// serveManifest reads through the cache, so a pod with imagePullPolicy Always starts again while the store is away.
func (h *Handler) serveManifest(w http.ResponseWriter, r *http.Request, repository, reference string) {
	ctx, cancel := context.WithTimeout(r.Context(), headerWithin)
	defer cancel()
	from, o := h.find(ctx, repository, reference, true)
	if from == nil || o.Size > catalog.MaxManifest {
		refuse(w, http.StatusNotFound, "MANIFEST_UNKNOWN", "the store does not have this image")
		return
	}

	data, err := from.Read(ctx, o.Path)
	if err != nil {
		h.fail(w, repository, err)
		return
	}
	m, err := catalog.ParseManifest(data)
	if err != nil {
		refuse(w, http.StatusNotFound, "MANIFEST_UNKNOWN", err.Error())
		return
	}
	describe(w, o, m.MediaType, o.Size)
	_, _ = w.Write(data) // the client has gone
}

func (h *Handler) serveTags(w http.ResponseWriter, r *http.Request, repository string) {
	var tags []string
	prefix := catalog.Tags + repository + ":"
	for s := range h.publications(r.Context(), true) {
		for _, o := range s.Manifest().WithPrefix(prefix) {
			tags = append(tags, strings.TrimPrefix(o.Path, prefix))
		}
	}
	if tags == nil {
		refuse(w, http.StatusNotFound, "NAME_UNKNOWN", "the store has no tag of this repository")
		return
	}

	query := r.URL.Query()
	slices.Sort(tags)
	tags = slices.DeleteFunc(slices.Compact(tags), func(tag string) bool { return tag <= query.Get("last") })
	if n, err := strconv.Atoi(query.Get("n")); err == nil && n >= 0 && n < len(tags) {
		tags = tags[:n]
	}
	reply(w, http.StatusOK, map[string]any{"name": strings.TrimPrefix(repository, query.Get("ns")+"/"), "tags": tags})
}

func describe(w http.ResponseWriter, o assets.Object, mediaType string, length int64) {
	w.Header().Set("Content-Type", cmp.Or(mediaType, "application/octet-stream"))
	w.Header().Set("Content-Length", fmt.Sprint(length))
	w.Header().Set("Docker-Content-Digest", "sha256:"+o.SHA256)
}

// fail answers a request for something that the store should have.
func (h *Handler) fail(w http.ResponseWriter, repository string, err error) {
	h.warn(repository, err)
	refuse(w, http.StatusBadGateway, "UNAVAILABLE", err.Error())
}

func (h *Handler) warn(repository string, err error) {
	if !errors.Is(err, context.Canceled) {
		h.logger.Warn("a pull from the store has failed", "image", repository, "error", err)
	}
}

func refuse(w http.ResponseWriter, status int, code, message string) {
	reply(w, status, map[string]any{"errors": []map[string]string{{"code": code, "message": message}}})
}

func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client has gone
}
