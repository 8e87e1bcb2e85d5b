package auditlog

import (
	"fmt"
	"path"
	"regexp"
	"strconv"
	"time"

	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
)

const (
	// HourLayout is the directory of a segment below storekey.Audit, in UTC. All of a segment's records are of that hour.
	HourLayout = "2006/01/02/15/"
	// IdleInterval is the longest time between two segments of a master that reaches the store. Each costs a request; with more, a
	// gap shows later.
	IdleInterval = time.Minute
)

// Segment is one object: JSON lines, compressed with gzip. Its name has all fields, with times in Unix milliseconds.
type Segment struct {
	Instance string `json:"instance"`
	Series   string `json:"series"` // random; a master that has lost its state begins another
	Number   int64  `json:"number"` // from 1

	After time.Time `json:"after"` // Last of the segment before; in the first, its own First
	First time.Time `json:"first"` // of the earliest record; in an empty segment, when it was made
	Last  time.Time `json:"last"`

	Lost bool `json:"lost,omitempty"` // the disk may have lost records between After and Last
	End  bool `json:"end,omitempty"`  // the API server has ended in order, and has written nothing more
}

// Key returns the segment's place in the store.
func (s Segment) Key() string {
	return fmt.Sprintf("%s%s%s_%s_%09d_%d_%d_%d%s%s.json.gz", storekey.Audit, s.First.UTC().Format(HourLayout), s.Instance, s.Series, s.Number,
		s.After.UnixMilli(), s.First.UnixMilli(), s.Last.UnixMilli(), human.When(s.Lost, "_lost"), human.When(s.End, "_end"))
}

var segmentName = regexp.MustCompile(`^([\w-]+)_(\w+)_(\d+)_(\d+)_(\d+)_(\d+)(_lost)?(_end)?\.json\.gz$`)

// ParseKey is the reverse of Key. It returns false for any other object.
func ParseKey(key string) (Segment, bool) {
	parts := segmentName.FindStringSubmatch(path.Base(key))
	if parts == nil {
		return Segment{}, false
	}

	number := func(i int) int64 {
		n, _ := strconv.ParseInt(parts[i], 10, 64) // the comparison below finds an overflow
		return n
	}
	s := Segment{Instance: parts[1], Series: parts[2], Number: number(3), Lost: parts[7] != "", End: parts[8] != "",
		After: time.UnixMilli(number(4)), First: time.UnixMilli(number(5)), Last: time.UnixMilli(number(6))}
	return s, s.Key() == key
}
