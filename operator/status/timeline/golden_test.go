package timeline

import (
	"bytes"
	"flag"
	"testing"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/statustest"
)

var update = flag.Bool("update", false, "write the golden files")

var boots = map[string]func() *progress.Timeline{
	"master": masterBoot, "failed": failedBoot, "warm": warmBoot, "crowded": crowdedBoot, "running": runningBoot,
}

func TestTextGolden(t *testing.T) {
	for name, boot := range boots {
		t.Run(name, func(t *testing.T) {
			statustest.Golden(t, name+".txt", bars(boot().Snapshot(), 120, unicodeGlyphs), *update)
			statustest.Golden(t, name+".ascii.txt", bars(boot().Snapshot(), 80, asciiGlyphs), *update)
		})
	}
}

func TestSVGGolden(t *testing.T) {
	for name, boot := range boots {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			if err := DrawSVG(&out, boot()); err != nil {
				t.Fatal(err)
			}
			statustest.Golden(t, name+".svg", out.Bytes(), *update)
		})
	}
}
