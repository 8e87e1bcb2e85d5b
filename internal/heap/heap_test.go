package heap

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

const buffer = 4 << 20

func buffers(mib int) (all [][]byte) {
	for range mib << 20 / buffer {
		all = append(all, make([]byte, buffer))
	}
	return all
}

// held returns the MiB that the runtime has not given back.
func held() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return (samples[0].Value.Uint64() - samples[1].Value.Uint64()) >> 20
}

// awaitLimit collects garbage until the limit, in MiB, is within a range.
func awaitLimit(t *testing.T, least, most int64) {
	t.Helper()
	var limit int64
	for range 1000 {
		runtime.GC()
		if limit = debug.SetMemoryLimit(-1) >> 20; limit >= least && limit <= most {
			return
		}
	}
	t.Fatalf("the limit is %d MiB, want %d to %d", limit, least, most)
}

func TestLimitFollowsWhatIsInUse(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	Limit()

	many := buffers(400)
	awaitLimit(t, 620, 630)
	runtime.KeepAlive(many)

	awaitLimit(t, 192, 192)
	few := buffers(40)
	if got := held(); got > 200 {
		t.Errorf("with 40 MiB in use after 400, the runtime holds %d MiB, want at most 200", got)
	}
	runtime.KeepAlive(few)
}
