package pace

import (
	"testing"
	"time"
)

func TestScaled(t *testing.T) {
	if got := Scaled(time.Minute); got != time.Minute {
		t.Errorf("without the linker's flag: got %s, want the real minute", got)
	}

	defer func(was string) { divisor = was }(divisor)
	divisor = "4"
	if got := Scaled(time.Minute); got != 15*time.Second {
		t.Errorf("with the divisor 4: got %s, want 15s", got)
	}
}
