package past

import (
	"strings"
	"testing"
	"time"
)

var now = time.Date(2027, 1, 31, 15, 0, 0, 0, time.FixedZone("CST", 8*3600))

var typed = map[string]string{
	"48213": "revision 48213", "now": "2027-01-31 15:00:00 CST",
	"10m ago": "14:50:00", " 10  Minutes ago": "14:50:00", "10m": "14:50:00", "-10m": "14:50:00", "10\u00a0min ago": "14:50:00",
	"1h30m ago": "13:30:00", "1.5 hours ago": "13:30:00", "2d ago": "2027-01-29 15:00",
	"14:03": "2027-01-31 14:03:00 CST (+08:00)", "9:03:07": "2027-01-31 09:03:07", "23:50": "2027-01-30 23:50:00 CST (+08:00) (yesterday)",
	"today 14:03": "2027-01-31 14:03", "today 23:50": "in the future", "3/end": "the end of generation 3",
	"yesterday": "2027-01-30 00:00", "today": "2027-01-31 00:00", "2026-12-24": "2026-12-24 00:00",
	"yesterday 14:03": "2027-01-30 14:03", "06:03 utc": "2027-01-31 06:03:00 UTC", "14:03Z": "2027-01-30 14:03:00 UTC",
	"2027-01-31 14:03:09 CST": "2027-01-31 14:03:09 CST", "2027-01-31T06:03:00.5Z": "06:03:00 UTC", "2027-01-31T01:03:00-05:00": "(-05:00)",
	"2027-01-31T14:03:00Z": "in the future",
	"":                     "write a", "0": "write a", "ago": "write a", "14:03 PST": "write a", "2 months ago": "write a", "10ms": "write a", "25:00": "write a",
	"2:03 pm": "write a",
}

func TestMomentsAsPeopleTypeThem(t *testing.T) {
	for text, want := range typed {
		m, err := ParseMoment(text, now)
		got := m.String()
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func FuzzMoment(f *testing.F) {
	for text := range typed {
		f.Add(text)
	}
	f.Add("99999999999999999999d ago")
	f.Add("0001-01-01T00:00:00Z")
	f.Fuzz(func(t *testing.T, text string) {
		m, err := ParseMoment(text, now)
		if err == nil && (m.Time.After(now.Add(time.Minute)) || m.String() == "now") {
			t.Errorf("%q gives %s", text, m)
		}
	})
}
