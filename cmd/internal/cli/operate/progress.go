package operate

import (
	"io"
	"os"
)

// withReadProgress returns a reader of f that reports its position. It returns f itself if f is not
// a regular file.
func withReadProgress(f *os.File, reportProgress func(done, total uint64)) io.ReadSeeker {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return f
	}

	return progressReader{ReadSeeker: f, reportProgress: reportProgress, size: uint64(info.Size())}
}

type progressReader struct {
	io.ReadSeeker
	reportProgress func(done, total uint64)
	size           uint64
}

func (r progressReader) Read(b []byte) (int, error) {
	position, err := r.Seek(0, io.SeekCurrent)
	if err != nil {
		return 0, err
	}

	r.reportProgress(uint64(position), r.size)
	return r.ReadSeeker.Read(b)
}

// A progressWriter reports the progress of a download of unknown size.
type progressWriter struct {
	dst            io.Writer
	reportProgress func(done, total uint64)
	bytesWritten   uint64
}

func (w *progressWriter) Write(b []byte) (int, error) {
	n, err := w.dst.Write(b)
	w.bytesWritten += uint64(n)
	w.reportProgress(w.bytesWritten, 0)
	return n, err
}
