package main

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"rekindle/agent/assets"
	"rekindle/internal/human"
)

// lineInterval is the interval between progress lines when there is no terminal.
const lineInterval = 10 * time.Second

// progressBar draws one bar per phase on a terminal. Without a terminal it prints periodic lines if lines is set, and otherwise nothing.
type progressBar struct {
	bars  *mpb.Progress
	bar   *mpb.Bar
	phase string

	lines       io.Writer
	start, last time.Time
	before      int64 // bytes already done at start
}

func newProgressBar(w io.Writer) *progressBar {
	isTerminal, width := terminal(w)
	if !isTerminal {
		return new(progressBar)
	}
	return &progressBar{bars: mpb.New(mpb.WithOutput(w), mpb.WithWidth(min(width, 100)))}
}

func (p *progressBar) show(now assets.Progress) {
	if p.bars == nil {
		p.line(now)
		return
	}
	if now.Phase != p.phase {
		p.complete()
		p.phase = now.Phase
		p.bar = p.bars.AddBar(now.Total,
			mpb.PrependDecorators(decor.Name(now.Phase, decor.WCSyncSpaceR), decor.CountersKibiByte("% .1f / % .1f", decor.WCSyncSpace)),
			mpb.AppendDecorators(decor.Percentage(decor.WCSyncSpace), decor.AverageSpeed(decor.SizeB1024(0), " % .1f", decor.WCSyncSpace),
				decor.OnComplete(decor.AverageETA(decor.ET_STYLE_GO, decor.WCSyncSpace), "")))
	}
	p.bar.SetCurrent(now.Done)
}

// line prints the progress, the rate and the remaining time.
func (p *progressBar) line(now assets.Progress) {
	switch {
	case p.lines == nil:
		return
	case p.phase != now.Phase:
		p.phase, p.start, p.last, p.before = now.Phase, time.Now(), time.Now(), now.Done
	}
	if time.Since(p.last) < lineInterval {
		return
	}
	p.last = time.Now()
	rate := float64(now.Done-p.before) / time.Since(p.start).Seconds()
	left := ""
	if rate > 0 {
		left = ", " + human.Duration(time.Duration(float64(now.Total-now.Done)/rate*float64(time.Second))) + " left"
	}
	fmt.Fprintf(p.lines, "%s: %s of %s, %s/s%s\n", now.Phase, human.Bytes(now.Done), human.Bytes(now.Total), human.Bytes(int64(rate)), left)
}

func (p *progressBar) complete() {
	if p.bar != nil {
		p.bar.SetTotal(-1, true)
	}
}

// end stops drawing and leaves the bars on screen, even after an interruption.
func (p *progressBar) end() {
	if p.bars == nil {
		return
	}
	if p.bar != nil && !p.bar.Completed() {
		p.bar.Abort(false)
	}
	p.bars.Wait()
}

// reporter returns a progress callback for a phase. Calls may be concurrent and out of order.
func (p *progressBar) reporter(phase string) func(done, total int64) {
	var mu sync.Mutex
	highest := int64(0)
	return func(done, total int64) {
		mu.Lock()
		defer mu.Unlock()
		highest = max(highest, done)
		p.show(assets.Progress{Phase: phase, Done: highest, Total: total})
	}
}
