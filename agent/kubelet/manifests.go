package kubelet

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"rekindle/agent/host"
	"rekindle/agent/plan"
)

// ManifestDir is where the kubelet reads static pods.
const ManifestDir = "/etc/kubernetes/manifests"

// versionsPath has a version for each manifest, by path.
const versionsPath = "/run/rekindle/static-pods.json"

// version identifies the pod in a manifest, and says since when the manifest has had that pod.
type version struct {
	Digest string    `json:"digest"`
	Since  time.Time `json:"since,omitzero"` // zero if the agent has seen no other pod in the file, so every sandbox is current
}

// manifest is a static pod's file as it is on disk now.
type manifest struct {
	path  string
	pod   corev1.Pod
	since time.Time
	err   error // why the file cannot be read
}

// readManifests reads the plan's static pods from disk, and records those that have changed. Like the kubelet, it skips dot files and
// files that hold no Pod.
func (s *StaticPods) readManifests(ctx context.Context, want *plan.Plan) []manifest {
	s.mu.Lock()
	defer s.mu.Unlock()

	var all []manifest
	for _, f := range want.Files {
		name := path.Base(f.Path)
		if path.Dir(f.Path) != ManifestDir || strings.HasPrefix(name, ".") {
			continue
		}

		m := manifest{path: f.Path}
		digest, modified, err := m.read(s.Host)
		if err != nil && IsParked(s.Host, f.Path) {
			err = errParked
		}
		switch {
		case err != nil:
			m.pod.Name, m.err = strings.TrimSuffix(name, path.Ext(name)), err
		case digest == "":
			continue
		default:
			m.since = s.recordVersion(ctx, f.Path, digest, modified)
		}
		all = append(all, m)
	}
	return all
}

// read decodes the file into m.pod. The digest is empty if the file holds no Pod. It covers the parsed document rather than the Go type,
// whose encoding can differ between versions of the agent.
func (m *manifest) read(h *host.Host) (digest string, modified time.Time, err error) {
	data, err := h.Read(m.path)
	if err != nil {
		return "", modified, err
	}

	parsed, err := yaml.YAMLToJSON(data)
	isPod := err == nil && yaml.Unmarshal(data, &m.pod) == nil && m.pod.Kind == "Pod"
	if !isPod {
		return "", modified, nil
	}
	sum := sha256.Sum256(parsed)

	// The time is read last. An older time with newer content would make the old sandbox look current.
	real, err := h.Path(m.path)
	if err != nil {
		return "", modified, err
	}
	info, err := os.Stat(real)
	if err != nil {
		return "", modified, fmt.Errorf("manifest: %w", err)
	}
	return hex.EncodeToString(sum[:]), info.ModTime(), nil
}

// recordVersion returns since when the manifest has had the digest. The caller holds mu.
func (s *StaticPods) recordVersion(ctx context.Context, name, digest string, modified time.Time) time.Time {
	if s.versions == nil {
		s.versions = loadVersions(s.Host)
	}

	was, known := s.versions[name]
	now := version{Digest: digest, Since: was.Since}
	if known && was.Digest != digest {
		now.Since = modified
	}
	if now.Since.After(time.Now().Add(fileTimeSlack)) { // the clock was set back, so no sandbox could be current
		now.Since = time.Time{}
	}

	if now.Digest != was.Digest || !now.Since.Equal(was.Since) {
		s.versions[name] = now
		if err := s.saveVersions(ctx); err != nil {
			s.Logger.Warn("cannot record the static pods' versions", "path", versionsPath, "error", err)
		}
	}
	return now.Since
}

// loadVersions returns what an earlier agent recorded since the machine booted. A missing or damaged file counts as empty.
func loadVersions(h *host.Host) map[string]version {
	var versions map[string]version
	data, err := h.Read(versionsPath)
	if err != nil || json.Unmarshal(data, &versions) != nil || versions == nil {
		return map[string]version{}
	}
	return versions
}

func (s *StaticPods) saveVersions(ctx context.Context) error {
	data, err := json.Marshal(s.versions)
	if err != nil {
		return err
	}
	if err := s.Host.MkdirAll(path.Dir(versionsPath)); err != nil {
		return err
	}
	_, err = s.Host.Write(context.WithoutCancel(ctx), host.File{Path: versionsPath, Mode: 0o600, Content: data})
	return err
}
