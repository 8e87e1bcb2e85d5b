package human

import (
	"testing"
	"time"
)

func TestHumanNumbers(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0 ms", -time.Second: "0 ms", time.Microsecond: "<0.1 ms", 1400 * time.Microsecond: "1.4 ms",
		9_960 * time.Microsecond: "10 ms", 12 * time.Millisecond: "12 ms", 999_700 * time.Microsecond: "1.00 s",
		2410 * time.Millisecond: "2.41 s", 9_999 * time.Millisecond: "10.0 s", 41_200 * time.Millisecond: "41.2 s",
		59_990 * time.Millisecond: "1 min 00 s", 125 * time.Second: "2 min 05 s", 3599_700 * time.Millisecond: "1 h 00 min",
		26 * time.Hour: "26 h 00 min",
	} {
		if got := Duration(d); got != want {
			t.Errorf("%d: got %q, want %q", d, got, want)
		}
	}
	for n, want := range map[int64]string{
		0: "0 B", 999: "999 B", 1000: "1.0 KiB", 10 << 10: "10 KiB", 1023 << 10: "1.0 MiB", 412 << 20: "412 MiB",
		3 << 29: "1.5 GiB", 1 << 62: "4194304 TiB",
	} {
		if got := Bytes(n); got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
}
