package store

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/store"
	"rekindle/operator/history/audit"
	lab "rekindle/test/fake/s3"
)

// auditHours is how many segments the log has. Each has an hour to itself.
const auditHours = 4

var auditBegins = time.Date(2026, 12, 1, 10, 0, 0, 0, time.UTC)

// putSegment writes one record, whose verb is text, whether or not the segment exists.
func (p *place) putSegment(number int, text string) (key string) {
	at := auditBegins.Add(time.Duration(number) * time.Hour)
	key = auditlog.Segment{Instance: "i-1", Series: "A", Number: int64(number), After: at.Add(-time.Hour), First: at, Last: at,
		End: number == auditHours}.Key()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	fmt.Fprintf(w, `{"verb":%q,"stageTimestamp":%q}`+"\n", text, at.Format(time.RFC3339))
	w.Close()
	if _, err := p.s3().PutObject(p.t.Context(), &s3.PutObjectInput{Bucket: new(bucket), Key: new("p/" + key), Body: bytes.NewReader(packed.Bytes())}); err != nil {
		p.t.Fatal(err)
	}
	return key
}

// searchAuditLog returns the verbs, the gaps, and what was not checked.
func (p *place) searchAuditLog(from store.Store) (verbs, said string, unchecked error) {
	t, err := audit.List(p.t.Context(), from, audit.Span{From: auditBegins, To: auditBegins.Add(auditHours * time.Hour)})
	if err != nil {
		p.t.Fatal(err)
	}
	gaps, err := t.Search(p.t.Context(), audit.Filter{}.Matches, func(r audit.Record) error { verbs += r.Verb; return nil })
	if err != nil {
		p.t.Fatal(err)
	}
	return verbs, fmt.Sprint(append(gaps, t.Gaps(t.To)...)), t.Unchecked
}

func TestReplacedAndDeletedAuditSegmentsShow(t *testing.T) {
	p := newPlace(t, versioned)
	var keys []string
	for number := 1; number <= auditHours; number++ {
		keys = append(keys, p.putSegment(number, fmt.Sprint(number)))
	}
	p.putSegment(1, "1")
	if verbs, said, unchecked := p.searchAuditLog(p.open("p")); verbs != "1234" || said != "[]" || unchecked != nil {
		t.Fatalf("got %s, the gaps %s and %v; want all records and nothing else", verbs, said, unchecked)
	}

	p.putSegment(2, "x")
	if err := p.open("p").Delete(t.Context(), keys[3]); err != nil {
		t.Fatal(err)
	}
	verbs, said, unchecked := p.searchAuditLog(p.open("p"))
	if verbs != "1234" || !strings.Contains(said, keys[1]+" was replaced") || !strings.Contains(said, "were deleted") || unchecked != nil {
		t.Errorf("got %s, the gaps %s and %v; want the originals, and both changes", verbs, said, unchecked)
	}

	reader := p.role("p", "s3:GetObject")
	if verbs, _, unchecked = p.searchAuditLog(reader); verbs != "1x3" || !errors.Is(unchecked, store.ErrDenied) {
		t.Errorf("without the versions: got %s and %v, want the present records and a denial", verbs, unchecked)
	}

	err := p.SetPolicy(t.Context(), bucket,
		lab.Statement{Principals: []string{roleARN}, Actions: []string{"s3:GetObject"}, Resources: []string{"*"}},
		lab.Statement{Principals: []string{roleARN}, Actions: []string{"s3:ListBucket", "s3:ListBucketVersions"}, Resources: []string{""}})
	verbs, said, _ = p.searchAuditLog(reader)
	if err != nil || verbs != "1x3" || !strings.Contains(said, "was replaced") || !strings.Contains(said, "allow s3:GetObjectVersion") {
		t.Errorf("with their list alone: got %s, the gaps %s and %v; want the present records, the changes and the remedy", verbs, said, err)
	}
}

func TestAuditLogWithoutVersionsIsUnchecked(t *testing.T) {
	p := newPlace(t, plain)
	p.putSegment(1, "1")
	if verbs, _, unchecked := p.searchAuditLog(p.open("p")); verbs != "1" || !errors.Is(unchecked, store.ErrUnversioned) {
		t.Errorf("got %s and %v, want the record, and that the store keeps no versions", verbs, unchecked)
	}
}
