package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/term"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/progress"
)

const (
	barUpdateInterval    = 250 * time.Millisecond // before a bar appears, and between its updates
	progressLineInterval = 10 * time.Second       // before the first plain line, and between lines
)

// Progress shows on standard error how far a long command has come. On a terminal it draws a bar
// with the rate and the remaining time; otherwise it prints a plain line every ten seconds. It
// prints nothing with -o json, or for work that finishes quickly.
//
// A command's work consists of steps, of which one is shown at a time. A Progress is safe for
// concurrent use.
type Progress struct {
	out        i18n.Printer
	disabled   bool
	isTerminal bool

	mu          sync.Mutex
	currentStep *progressStep // nil while stopped
	updatedAt   time.Time
	bar         *progressBar // nil while no bar is drawn
}

// NewProgress returns the progress display of c. The caller must call Stop.
func NewProgress(c *cobra.Command) *Progress {
	return &Progress{
		out:        Stderr(c),
		disabled:   WantsJSON(c),
		isTerminal: WritesToTerminal(c.ErrOrStderr()) && os.Getenv("TERM") != "dumb",
	}
}

// WritesToTerminal reports whether w is a terminal.
func WritesToTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// TrackItems returns the function that reports on a step which counts items, such as files. A total
// of 0 means that the total is unknown. The step starts with its first report, replacing the
// previous step, and starts again if done decreases.
func (p *Progress) TrackItems(name phrase.Text) (report func(done, total uint64)) {
	step := &progressStep{name: name, formatAmount: formatCount}
	return func(done, total uint64) { p.report(step, done, total) }
}

// TrackBytes is like TrackItems, for a step that counts bytes.
func (p *Progress) TrackBytes(name phrase.Text) (report func(done, total uint64)) {
	step := &progressStep{name: name, formatAmount: formatBytes}
	return func(done, total uint64) { p.report(step, done, total) }
}

// ShowWait shows a step that cannot count its work, with the time that it has taken so far. The caller
// must call stop before it prints anything else.
func ShowWait(c *cobra.Command, name phrase.Text) (stop func()) {
	display := NewProgress(c)
	step := &progressStep{name: name}
	return display.poll(func() { display.report(step, 0, 0) })
}

// A Transfer describes the upload or download of a call to a node.
type Transfer struct {
	Name       phrase.Text
	TotalBytes int         // 0 if unknown
	Afterwards phrase.Text // what the command waits for once TotalBytes have been sent
}

// ShowTransfer shows the progress of the calls that are made with the returned context. The caller
// must call stop before it prints anything else.
func ShowTransfer(c *cobra.Command, t Transfer) (_ context.Context, stop func()) {
	ctx, meter := progress.WithMeter(c.Context(), func() {})
	display := NewProgress(c)
	reportBytes := display.TrackBytes(t.Name)
	waitStep := &progressStep{name: t.Afterwards}
	return ctx, display.poll(func() {
		if t.TotalBytes > 0 && (t.TotalBytes <= progress.Step || meter.Total() >= int64(t.TotalBytes)) {
			display.report(waitStep, 0, 0)
			return
		}

		reportBytes(uint64(meter.Total()), uint64(t.TotalBytes))
	})
}

// poll calls report now and then regularly, until stop is called. stop also stops the display.
func (p *Progress) poll(report func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var poller sync.WaitGroup
	report()
	poller.Go(func() {
		for delay.Sleep(ctx, barUpdateInterval) == nil {
			report()
		}
	})

	return func() {
		cancel()
		poller.Wait()
		p.Stop()
	}
}

func (p *Progress) report(step *progressStep, done, total uint64) {
	if p.disabled {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	now := time.Now()
	if p.currentStep == nil {
		p.updatedAt = now
	}

	if p.currentStep != step || done < step.done {
		p.removeBar()
		p.currentStep = step
		step.startedAt = now
		step.doneAtStart = done
	}

	step.done = done
	step.total = total

	completesBar := p.bar != nil && done == total
	switch sinceUpdate := now.Sub(p.updatedAt); {
	case p.isTerminal && (sinceUpdate >= barUpdateInterval || completesBar):
		if p.bar == nil {
			p.bar = newProgressBar(p.out.Out, p.out.Sprintf("%s", step.name), total > 0)
		}

		p.bar.update(done, total, p.out.Sprintf("%s", step.summary(now)))
		p.updatedAt = now
	case sinceUpdate >= progressLineInterval:
		p.out.Printf("%s: %s\n", step.name, step.summary(now))
		p.updatedAt = now
	}
}

// Stop removes the bar, so that the command can print its result or a prompt. It may be called more
// than once, and a later report starts the display again.
func (p *Progress) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.removeBar()
	p.currentStep = nil
}

func (p *Progress) removeBar() {
	if p.bar != nil {
		p.bar.remove()
		p.bar = nil
	}
}

// Writer returns the writer to use in place of w while the display is running. If w is the terminal
// that shows the bar, each line appears above the bar as soon as the line is complete.
func (p *Progress) Writer(w io.Writer) io.Writer {
	if p.disabled || !p.isTerminal || !WritesToTerminal(w) {
		return w
	}

	return &lineWriter{progress: p, out: w}
}

// Logger is like NewCommandLogger, for messages that are logged while the display is running.
func (p *Progress) Logger(level slog.Level) *slog.Logger {
	return newTextLogger(p.out.NewPrinter(p.Writer(p.out.Out)), level)
}

// A lineWriter passes on only complete lines, because redrawing the bar would erase a partial line.
type lineWriter struct {
	progress    *Progress
	out         io.Writer
	partialLine bytes.Buffer // guarded by progress.mu
}

func (w *lineWriter) Write(text []byte) (int, error) {
	w.progress.mu.Lock()
	defer w.progress.mu.Unlock()

	out := w.out
	if bar := w.progress.bar; bar != nil {
		out = bar.container
	}

	w.partialLine.Write(text)
	lines := w.partialLine.Next(bytes.LastIndexByte(w.partialLine.Bytes(), '\n') + 1)
	if _, err := out.Write(lines); err != nil {
		return 0, err
	}

	return len(text), nil
}

// A progressStep is one part of a command's work.
type progressStep struct {
	name         phrase.Text
	formatAmount func(amount float64) string // nil for a step that shows only its duration
	startedAt    time.Time
	doneAtStart  uint64
	done, total  uint64
}

// summary returns the amount that is done, the average rate and, if known, the remaining time.
func (s *progressStep) summary(now time.Time) phrase.Text {
	if s.formatAmount == nil {
		return phrase.New("%s", formatSeconds(int64(now.Sub(s.startedAt).Seconds())))
	}

	amount := s.formatAmount(float64(s.done))
	if s.total > 0 {
		amount += "/" + s.formatAmount(float64(s.total))
	}

	if s.done == s.doneAtStart || !now.After(s.startedAt) {
		return phrase.New("%s", amount)
	}

	rate := float64(s.done-s.doneAtStart) / now.Sub(s.startedAt).Seconds()
	if s.done >= s.total {
		return phrase.New("%s, %s/s", amount, s.formatAmount(rate))
	}

	remaining := formatSeconds(int64(math.Ceil(float64(s.total-s.done) / rate)))
	return phrase.New("%s, %s/s, %s left", amount, s.formatAmount(rate), remaining)
}

func formatSeconds(seconds int64) string {
	return fmt.Sprintf("%d:%02d:%02d", seconds/3600, seconds/60%60, seconds%60)
}

func formatCount(count float64) string {
	if count < 10 {
		return strconv.FormatFloat(count, 'g', 2, 64) // a low rate must not be shown as 0
	}

	return strconv.FormatFloat(count, 'f', 0, 64)
}

func formatBytes(size float64) string { return fmt.Sprintf("% .1f", decor.SizeB1024(size)) }

// A progressBar is a bar or a spinner that mpb redraws until remove is called.
type progressBar struct {
	container *mpb.Progress
	bar       *mpb.Bar
	summary   atomic.Pointer[string] // read by mpb's goroutine
}

func newProgressBar(out io.Writer, name string, hasTotal bool) *progressBar {
	b := &progressBar{container: mpb.New(mpb.WithOutput(out), mpb.WithAutoRefresh())}
	b.summary.Store(new(string))
	label := mpb.PrependDecorators(decor.Name(name))
	summary := mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return *b.summary.Load() }))

	// A bar that is created without a total never completes by itself, so its total may still grow.
	if hasTotal {
		b.bar = b.container.AddBar(0, label, summary, mpb.BarWidth(40))
	} else {
		b.bar = b.container.New(0, mpb.SpinnerStyle("|", "/", "-", `\`), label, summary, mpb.BarWidth(1))
	}

	return b
}

func (b *progressBar) update(done, total uint64, summary string) {
	b.summary.Store(&summary)
	b.bar.SetTotal(int64(total), false)
	b.bar.SetCurrent(int64(done))
}

func (b *progressBar) remove() {
	b.bar.Abort(true)
	b.container.Wait()
}
