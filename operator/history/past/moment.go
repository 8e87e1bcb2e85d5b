package past

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"rekindle/internal/human"
)

// Moment is a time or a revision. The zero value is the newest state in the store.
type Moment struct {
	Time     time.Time
	Revision int64
	EndOf    int // a generation, whose last stored revision is meant

	ahead bool // a time of day that has not come today
}

func (m Moment) String() string {
	switch {
	case m.Revision > 0:
		return fmt.Sprint("revision ", m.Revision)
	case m.EndOf > 0:
		return fmt.Sprint("the end of generation ", m.EndOf)
	case m.Time.IsZero():
		return "now"
	}
	return m.Time.Format("2006-01-02 15:04:05 MST (-07:00)") + human.When(m.ahead, " (yesterday)")
}

// ParseMoment reads a revision, or a time as people type it. A time without a zone is in that of now. A time without a date is the
// last such time, and a date without a time is its midnight.
func ParseMoment(text string, now time.Time) (Moment, error) {
	clean := strings.ToUpper(strings.Join(strings.Fields(text), " "))
	if revision, err := strconv.ParseInt(clean, 10, 64); err == nil && revision > 0 {
		return Moment{Revision: revision}, nil
	}
	if generation, err := strconv.Atoi(strings.TrimSuffix(clean, "/END")); err == nil && generation > 0 {
		return Moment{EndOf: generation}, nil
	}
	if clean == "NOW" {
		return Moment{Time: now}, nil
	}
	if age, ok := parseAge(clean); ok {
		return Moment{Time: now.Add(-age)}, nil
	}

	if _, err := time.Parse(time.DateOnly, clean); err == nil || clean == "YESTERDAY" || clean == "TODAY" {
		clean += " 00:00"
	}
	t, ok := parseTime(clean, now)
	switch {
	case !ok, t.IsZero():
		return Moment{}, fmt.Errorf("write a revision, or a time like '10m ago', 14:03, '14:03 UTC', yesterday or %s", now.Format(time.RFC3339))
	case t.After(now.Add(time.Minute)): // the masters' clocks may be ahead of this one
		return Moment{}, fmt.Errorf("%s is in the future, for it is %s now: check the zone", Moment{Time: t}, Moment{Time: now})
	}
	clockAlone := strings.Index(clean, ":") <= len("14")
	return Moment{Time: t, ahead: clockAlone && t.Day() != now.In(t.Location()).Day()}, nil
}

func parseAge(text string) (age time.Duration, ok bool) {
	const longest = 100 * 365 * 24 * time.Hour
	units := map[byte]time.Duration{'S': time.Second, 'M': time.Minute, 'H': time.Hour, 'D': 24 * time.Hour}
	term := regexp.MustCompile(`^(\d+(?:\.\d+)?) ?(SECONDS?|SECS?|MINUTES?|MINS?|HOURS?|HRS?|DAYS?|[SMHD]) ?`)

	for text = strings.TrimPrefix(strings.TrimSuffix(text, "AGO"), "-"); text != ""; ok = true {
		found := term.FindStringSubmatch(text)
		if found == nil {
			return 0, false
		}
		number, _ := strconv.ParseFloat(found[1], 64) // it is infinite if it is out of range
		age = time.Duration(min(float64(age)+number*float64(units[found[2][0]]), float64(longest)))
		text = text[len(found[0]):]
	}
	return age, ok
}

// parseTime knows no zone by name but UTC and that of now, because names such as CST are ambiguous. The name of now's zone stands for its
// offset, also on a day in the other season.
func parseTime(text string, now time.Time) (time.Time, bool) {
	if own, _ := now.Zone(); strings.HasSuffix(text, " "+own) && own != "UTC" {
		text = strings.TrimSuffix(text, own) + now.Format("-07:00")
	}
	text = strings.Replace(text, "UTC", "Z", 1)
	day, rest, _ := strings.Cut(text, " ")
	back, named := map[string]int{"TODAY": 0, "YESTERDAY": 1}[day]
	if named {
		text = rest
	}

	for _, clock := range []string{"15:04:05", "15:04"} {
		for _, zone := range []string{"", "Z07:00", " Z07:00", "Z0700", " Z0700"} {
			t, err := time.ParseInLocation("2006-01-02 "+clock+zone, strings.Replace(text, "T", " ", 1), now.Location())
			if err == nil {
				return t, !named
			}
			if t, err = time.ParseInLocation(clock+zone, text, now.Location()); err != nil {
				continue
			}

			t = onDayOf(t, now)
			if !named && t.After(now.Add(time.Minute)) {
				back = 1
			}
			return t.AddDate(0, 0, -back), true
		}
	}
	return time.Time{}, false
}

// onDayOf returns a time of day on the date that now has in that time's zone.
func onDayOf(clock, now time.Time) time.Time {
	year, month, day := now.In(clock.Location()).Date()
	return time.Date(year, month, day, clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), clock.Location())
}
