package progress

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// timelineVersion is the version of boot.json.
const timelineVersion = 1

// BootJSON is the content of boot.json.
type BootJSON struct {
	Version  int       `json:"version"`  // the version of this format: 1
	Identity Identity  `json:"identity"` // the node that booted
	Taken    time.Time `json:"taken"`    // when the file was saved; steps without an end were running then
	Boot     *Span     `json:"boot"`     // the first step, which holds all others
}

// Snapshot returns an independent copy of the timeline. It is safe to call while steps run.
//
// Every time in it is the root's start plus the elapsed monotonic time, because chrony often steps the wall clock during a boot.
func (tl *Timeline) Snapshot() *Timeline {
	tl.Root.lock()
	defer tl.Root.unlock()
	taken := tl.Taken
	if taken.IsZero() {
		taken = time.Now()
	}
	start := tl.Root.Start
	return &Timeline{
		Root:     copySpan(tl.Root, start),
		Identity: tl.Identity,
		Taken:    wallTime(start, taken),
	}
}

func copySpan(s *Span, start time.Time) *Span {
	c := &Span{
		Name:     s.Name,
		Start:    wallTime(start, s.Start),
		End:      wallTime(start, s.End),
		Bytes:    s.Bytes,
		Attempts: s.Attempts,
		Error:    s.Error,
	}
	for _, step := range s.Steps {
		if step != nil { // an edited file may contain null
			c.Steps = append(c.Steps, copySpan(step, start))
		}
	}
	slices.SortStableFunc(c.Steps, func(a, b *Span) int { return a.Start.Compare(b.Start) })
	return c
}

func wallTime(start, t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return start.Round(0).UTC().Add(t.Sub(start)) // Round(0) drops the monotonic reading
}

// MarshalJSON encodes a snapshot.
func (tl *Timeline) MarshalJSON() ([]byte, error) {
	s := tl.Snapshot()
	return json.Marshal(BootJSON{Version: timelineVersion, Identity: s.Identity, Taken: s.Taken, Boot: s.Root})
}

// UnmarshalJSON decodes what MarshalJSON wrote. Unknown keys are ignored.
func (tl *Timeline) UnmarshalJSON(data []byte) error {
	var j BootJSON
	if err := json.Unmarshal(data, &j); err != nil {
		return err
	}
	if j.Version < 1 || j.Version > timelineVersion {
		return fmt.Errorf("timeline: version %d, this binary reads 1 to %d (use a newer rekindle)", j.Version, timelineVersion)
	}
	if j.Boot == nil {
		return errors.New("timeline: the boot field is missing")
	}
	read := &Timeline{Root: j.Boot, Identity: j.Identity, Taken: j.Taken}
	if read.Taken.IsZero() {
		read.Taken = j.Boot.Start
	}
	*tl = *read.Snapshot()
	return nil
}

// Save atomically writes the timeline to path in boot.json format.
func (tl *Timeline) Save(path string) error {
	data, err := json.MarshalIndent(tl, "", "  ")
	if err != nil {
		return fmt.Errorf("timeline: %w", err)
	}
	return Replace(path, append(data, '\n'))
}

// ReadTimeline reads what Save wrote.
func ReadTimeline(path string) (*Timeline, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("timeline: %w", err)
	}
	tl := new(Timeline)
	if err := json.Unmarshal(data, tl); err != nil {
		return nil, fmt.Errorf("timeline: %s: %w", path, err)
	}
	return tl, nil
}

// Replace atomically writes data to path, so that a reader sees the old content or the new. It does not fsync, because the data
// describes this boot and is useless after a reboot.
func Replace(path string, data []byte) (err error) {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	tmp, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer func() {
		if err != nil {
			os.Remove(tmp.Name())
			err = fmt.Errorf("write %s: %w", path, err)
		}
	}()
	defer tmp.Close()
	if err := tmp.Chmod(0o644); err != nil { // not secret, and `rekindle status` should not need root
		return err
	}
	if _, err := tmp.Write(data); err != nil {
		return err
	}
	if err := tmp.Close(); err != nil {
		return err
	}
	return os.Rename(tmp.Name(), path)
}
