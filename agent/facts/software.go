package facts

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"time"
)

const versionTimeout = 2 * time.Second // of one `--version`

// softwareNames lists the programs whose versions are gathered. softwareDirs is the search path.
var (
	softwareNames = []string{"kubelet", "containerd", "runc", "etcd", "crictl"}
	softwareDirs  = []string{"usr/local/bin", "usr/bin", "usr/local/sbin", "usr/sbin", "opt/bin"}
)

// SoftwarePath is the file in which the agent caches the versions.
const SoftwarePath = "/var/lib/rekindle/cache/software.json"

// Software reads the versions of installed programs and caches each until its binary changes. It is safe for
// concurrent use; the zero value is ready.
type Software struct {
	// File, if set, persists the cache across boots. Running the programs takes a third of a second.
	File string

	mu    sync.Mutex
	known map[string]program // by their path below the system's root
	saved bool               // File is up to date
}

type program struct {
	Size    int64     `json:"size"`
	Time    time.Time `json:"time"` // modification time
	Version string    `json:"version"`
}

// Versions returns the versions of the programs under the system's root. A program that reports none is listed as "unknown".
func (s *Software) Versions(ctx context.Context, system System) map[string]string {
	s.load()
	defer s.save()
	versions := map[string]string{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, name := range softwareNames {
		wg.Go(func() {
			if version := s.version(ctx, system, name); version != "" {
				mu.Lock()
				defer mu.Unlock()
				versions[name] = version
			}
		})
	}
	wg.Wait()
	if len(versions) == 0 {
		return nil
	}
	return versions
}

// load reads the cache left by an earlier boot or by the image build.
func (s *Software) load() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known != nil {
		return
	}
	data, _ := os.ReadFile(s.File) // on error, all programs are queried
	s.saved = json.Unmarshal(data, &s.known) == nil && s.known != nil
	if !s.saved {
		s.known = map[string]program{}
	}
}

// save writes the cache, without unknown versions so that they are retried. If it fails, the next boot queries the programs again.
func (s *Software) save() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.File == "" || s.saved {
		return
	}
	known := maps.Clone(s.known)
	maps.DeleteFunc(known, func(_ string, p program) bool { return p.Version == "unknown" })
	if data, err := json.Marshal(known); err == nil {
		s.saved = os.WriteFile(s.File, append(data, '\n'), 0o644) == nil
	}
}

func (s *Software) version(ctx context.Context, system System, name string) string {
	for _, dir := range softwareDirs {
		relPath := filepath.Join(dir, name)
		path := system.root(relPath)
		info, err := os.Stat(path)
		if err != nil || !info.Mode().IsRegular() || info.Mode()&0o111 == 0 {
			continue
		}
		s.mu.Lock()
		known, ok := s.known[relPath]
		s.mu.Unlock()
		if ok && known.Size == info.Size() && known.Time.Equal(info.ModTime()) {
			return known.Version
		}
		version := queryVersion(ctx, path)
		if ctx.Err() != nil {
			return "unknown" // not cached
		}
		s.mu.Lock()
		s.known[relPath], s.saved = program{info.Size(), info.ModTime().UTC(), version}, false
		s.mu.Unlock()
		return version
	}
	return ""
}

// queryVersion runs the program with --version.
func queryVersion(ctx context.Context, path string) string {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, "--version")
	cmd.Env = []string{"PATH=/usr/bin:/bin"}
	cmd.WaitDelay = 100 * time.Millisecond // a grandchild that holds the pipe must not block the boot
	out, err := cmd.Output()
	if err != nil && len(out) == 0 {
		return "unknown"
	}
	return parseVersion(string(out))
}

var versionPattern = regexp.MustCompile(`(?:^|[\s:])v?([0-9]+\.[0-9]+\.[0-9]+[0-9A-Za-z.+-]*)`)

// parseVersion finds the version in the output of `--version`, or returns "unknown".
func parseVersion(output string) string {
	m := versionPattern.FindStringSubmatch(output)
	if m == nil {
		return "unknown"
	}
	return m[1]
}
