// Package pace lets tests link an agent that waits less. A released program always has the real times.
package pace

import (
	"strconv"
	"time"
)

// divisor is set only by the linker: -X rekindle/internal/pace.divisor=4.
var divisor = "1"

// Scaled returns d, or a part of it in an agent that was linked for tests. It is for pauses and for times of observation. Deadlines keep
// their length, because a busy machine would miss shorter ones.
func Scaled(d time.Duration) time.Duration {
	n, err := strconv.Atoi(divisor)
	if err != nil || n < 1 {
		panic("pace: the divisor " + strconv.Quote(divisor) + " is not a positive number")
	}
	return d / time.Duration(n)
}
