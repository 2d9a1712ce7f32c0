package verify

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
)

// A progress is a status line that updates in place. It prints only to a terminal.
type progress struct {
	out  io.Writer // nil: no terminal
	size int64     // total bytes; 0: unknown
	last time.Time
}

const (
	progressBar   = 24 // columns
	progressEvery = 200 * time.Millisecond
)

func newProgress(out io.Writer, size int64) *progress {
	p := &progress{size: size}
	if f, ok := cli.Verbatim(out).(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
			p.out = out
		}
	}
	return p
}

// show redraws the line, at most once per progressEvery.
func (p *progress) show(read int64, sum *batchSummary) {
	if p.out == nil || time.Since(p.last) < progressEvery {
		return
	}
	p.last = time.Now()
	fmt.Fprintf(cli.Verbatim(p.out), "\r\x1b[K%s", p.line(read, sum))
}

func (p *progress) line(read int64, sum *batchSummary) string {
	text := cli.Localize(p.out, fmt.Sprintf("%d results, %d not valid", sum.Lines, sum.Lines-sum.Valid))
	if p.size <= 0 {
		return text
	}
	share := min(float64(read)/float64(p.size), 1)
	done := int(share * progressBar)
	return fmt.Sprintf("[%s%s] %3.0f %%  %s", strings.Repeat("=", done), strings.Repeat(" ", progressBar-done), 100*share, text)
}

// end clears the line.
func (p *progress) end() {
	if p.out != nil && !p.last.IsZero() {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}
