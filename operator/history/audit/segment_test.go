package audit

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
)

func packedTimes(t *testing.T, text string, times int) []byte {
	t.Helper()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(text))
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return bytes.Repeat(packed.Bytes(), times) // gzip reads members in a row
}

func TestLongLineIsNotKept(t *testing.T) {
	line := `{"stageTimestamp": "2027-01-01T00:00:00Z", "responseObject": "` + strings.Repeat("x", maxKeptLine) + `"}`
	packed := packedTimes(t, line+"\n", 2)

	got := measure("key", packed).parse(true, func(Record) bool { return true })
	if len(got.records) != 2 || got.flaw != nil {
		t.Fatalf("got %d records and %v, want 2", len(got.records), got.flaw)
	}
	for _, r := range got.records {
		if again, err := r.long.in(packed); r.Line != nil || string(again) != line {
			t.Errorf("%d bytes are kept, and %d are read again with %v; want none and %d", len(r.Line), len(again), err, len(line))
		}
	}
}

func TestHugeSegmentIsTooLarge(t *testing.T) {
	if got := measure("key", packedTimes(t, strings.Repeat("x", 1<<20), maxSegment>>20+1)); !errors.Is(got.flaw, errTooLarge) {
		t.Errorf("got %v, want %v", got.flaw, errTooLarge)
	}
}
