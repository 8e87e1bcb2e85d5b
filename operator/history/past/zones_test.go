package past

import (
	"testing"
	"time"
)

func TestAZoneMeansItsOffsetAndItsDate(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		berlin = time.FixedZone("CET", 3600) // a machine without the zones' rules has no seasons
	}
	now := time.Date(2027, 1, 9, 0, 30, 0, 0, berlin) // in UTC it is still the 8th
	for text, want := range map[string]string{
		"2026-10-20 10:00 CET": "2026-10-20T09:00:00Z",
		"today 02:00 UTC":      "2027-01-08T02:00:00Z",
		"yesterday 02:00 UTC":  "2027-01-07T02:00:00Z",
		"today":                "2027-01-08T23:00:00Z",
	} {
		if got, err := ParseMoment(text, now); err != nil || got.Time.UTC().Format(time.RFC3339) != want {
			t.Errorf("%s: got %v, %v, want %s", text, got.Time.UTC(), err, want)
		}
	}
}
