package operate

import (
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
)

// progressEvery is the time before the first line of progress, and between two.
const progressEvery = 10 * time.Second

// A progress reports on work that grows with the state. It is not safe for concurrent use.
type progress struct {
	out  i18n.Printer
	last time.Time
}

func newProgress(c *cobra.Command) *progress {
	return &progress{out: cli.Stderr(c), last: time.Now()}
}

// whenDue calls show at most once per progressEvery.
func (p *progress) whenDue(show func()) {
	if time.Since(p.last) >= progressEvery {
		p.last = time.Now()
		show()
	}
}

func (p *progress) audited(leaves, total uint64) {
	p.whenDue(func() { p.out.Printf("audited %d of %d batches\n", leaves, total) })
}

func (p *progress) copied(bytes, total uint64) {
	p.whenDue(func() { p.out.Printf("copied %d of %d MiB\n", bytes>>20, total>>20) })
}

// reading returns a reader of f that reports its position, unless f has no size.
func (p *progress) reading(f *os.File) io.ReadSeeker {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return f
	}

	return progressReader{ReadSeeker: f, progress: p, size: uint64(info.Size())}
}

type progressReader struct {
	io.ReadSeeker
	progress *progress
	size     uint64
}

func (r progressReader) Read(b []byte) (int, error) {
	position, err := r.Seek(0, io.SeekCurrent)
	if err != nil {
		return 0, err
	}

	r.progress.copied(uint64(position), r.size)
	return r.ReadSeeker.Read(b)
}

// A progressWriter reports on a download of unknown size.
type progressWriter struct {
	to       io.Writer
	progress *progress
	written  int64
}

func (w *progressWriter) Write(b []byte) (int, error) {
	n, err := w.to.Write(b)
	w.written += int64(n)

	w.progress.whenDue(func() {
		w.progress.out.Printf("received %d MiB; the file is verified afterwards\n", w.written>>20)
	})

	return n, err
}
