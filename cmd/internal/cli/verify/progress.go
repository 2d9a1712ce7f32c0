package verify

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/i18n"
)

// A progress is a status line that updates in place. It prints only to a terminal.
type progress struct {
	out  i18n.Printer // zero: no terminal
	size int64        // total bytes; 0: unknown
	last time.Time
}

const (
	progressBar   = 24 // columns
	progressEvery = 200 * time.Millisecond
)

func newProgress(out i18n.Printer, size int64) *progress {
	p := &progress{size: size}
	if f, ok := out.Out.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
			p.out = out
		}
	}

	return p
}

// show redraws the line, at most once per progressEvery.
func (p *progress) show(read int64, sum *batchSummary) {
	if p.out.Out == nil || time.Since(p.last) < progressEvery {
		return
	}

	p.last = time.Now()
	p.out.Printf("\r\x1b[K%s", p.line(read, sum))
}

func (p *progress) line(read int64, sum *batchSummary) string {
	text := p.out.Sprintf("%d results, %d not valid", sum.Lines, sum.Lines-sum.Valid)
	if p.size <= 0 {
		return text
	}

	share := min(float64(read)/float64(p.size), 1)
	done := int(share * progressBar)
	return fmt.Sprintf("[%s%s] %3.0f %%  %s",
		strings.Repeat("=", done), strings.Repeat(" ", progressBar-done), 100*share, text)
}

// end clears the line.
func (p *progress) end() {
	if p.out.Out != nil && !p.last.IsZero() {
		p.out.Printf("\r\x1b[K")
	}
}
