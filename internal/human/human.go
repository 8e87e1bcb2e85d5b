// Package human formats numbers, times and untrusted text for people to read.
package human

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// Duration formats d with about three significant digits: "1.4 ms", "12 ms", "1.20 s", "41.2 s", "2 min 05 s".
func Duration(d time.Duration) string {
	switch {
	case d <= 0:
		return "0 ms"
	case d < 100*time.Microsecond:
		return "<0.1 ms"
	case d.Round(100*time.Microsecond) < 10*time.Millisecond:
		return fmt.Sprintf("%.1f ms", float64(d)/float64(time.Millisecond))
	case d.Round(time.Millisecond) < time.Second:
		return fmt.Sprintf("%d ms", d.Round(time.Millisecond).Milliseconds())
	case d.Round(10*time.Millisecond) < 10*time.Second:
		return fmt.Sprintf("%.2f s", d.Seconds())
	case d.Round(100*time.Millisecond) < time.Minute:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d.Round(time.Second) < time.Hour:
		s := int(d.Round(time.Second).Seconds())
		return fmt.Sprintf("%d min %02d s", s/60, s%60)
	}
	m := int(d.Round(time.Minute).Minutes())
	return fmt.Sprintf("%d h %02d min", m/60, m%60)
}

// Seconds is like Duration, for a number of seconds.
func Seconds(s float64) string { return Duration(time.Duration(s * float64(time.Second))) }

// Time formats t to the second. It uses UTC, for easy comparison with journals.
func Time(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// Bytes formats n in binary units: "640 B", "1.5 MiB", "412 MiB".
func Bytes(n int64) string {
	if n < 1000 {
		return fmt.Sprintf("%d B", n)
	}
	v, units := float64(n)/1024, []string{"KiB", "MiB", "GiB", "TiB"}
	for v >= 999.5 && len(units) > 1 {
		v, units = v/1024, units[1:]
	}
	if v < 9.95 {
		return fmt.Sprintf("%.1f %s", v, units[0])
	}
	return fmt.Sprintf("%.0f %s", v, units[0])
}

// Shorten cuts the middle out of s, so that both the start of a path and its file name stay visible.
func Shorten(s string, limit int, dots string) string {
	runes := []rune(s)
	if len(runes) <= limit {
		return s
	}
	keep := limit - len([]rune(dots))
	if keep < 2 {
		return string(runes[:max(limit, 0)])
	}
	head := keep / 3 // names differ at their ends
	return string(runes[:head]) + dots + string(runes[len(runes)-(keep-head):])
}

// Wrap breaks text into lines of at most width. A line that continues another begins with a space.
func Wrap(text string, width float64, measure func(string) float64) (lines []string) {
	var line string
	for word := range strings.SplitSeq(text, " ") {
		if measure(" "+word) > width {
			word = Fit(word, width, func(s string) float64 { return measure(" " + s) })
		}
		switch {
		case line == "":
			line = word
		case measure(line+" "+word) > width:
			lines = append(lines, line)
			line = " " + word
		default:
			line += " " + word
		}
	}
	return append(lines, line)
}

// Fit shortens s until it is at most width.
func Fit(s string, width float64, measure func(string) float64) string {
	short := s
	for n := utf8.RuneCountInString(s); n > 4 && measure(short) > width; {
		n--
		short = Shorten(s, n, "…")
	}
	return short
}

// When returns text if the condition holds, and "" otherwise.
func When(is bool, text string) string {
	if !is {
		return ""
	}
	return text
}

// List joins the non-empty texts with commas.
func List(texts ...string) string { return Join(", ", texts...) }

// Join joins the non-empty texts with separator.
func Join(separator string, texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(s string) bool { return s == "" }), separator)
}

// Truncate cuts s, which is valid UTF-8, to at most limit bytes, at a character boundary.
func Truncate(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit-3], "") + "..."
}

// Count returns text such as "1 node" or "1,204 nodes".
func Count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return Thousands(n) + " " + many
}

// Thousands formats a non-negative n with separators: "1,204".
func Thousands(n int) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// Runes measures s in characters, for Wrap and Fit.
func Runes(s string) float64 { return float64(utf8.RuneCountInString(s)) }
