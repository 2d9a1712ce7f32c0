// Package spill keeps many sequences of records in one temporary file, so that the connector's memory
// does not grow with the table.
package spill

import (
	"iter"
	"os"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
)

// TempPrefix starts the names of the scratch files and directories in the state directory that a
// crash may leave behind.
const TempPrefix = "tmp-"

// A Bucket is a sequence of records, of which all but the latest are in a File.
type Bucket struct {
	Buffer []byte  // the latest records; its user appends to it
	chunks []chunk // the earlier contents of Buffer
}

// A chunk is a part of a File. It consists of whole records.
type chunk struct{ offset, size int64 }

// A File is one temporary file for the records of many buckets. Reads may run concurrently once
// the last write has returned.
type File struct {
	dir  string
	file *os.File // nil until the first write
	size int64
}

// NewFile returns a File that is created in dir when it is first needed.
func NewFile(dir string) *File { return &File{dir: dir} }

// IsEmpty reports whether nothing has been spilt.
func (f *File) IsEmpty() bool { return f.size == 0 }

// Spill moves the buffer of b to the file.
func (f *File) Spill(b *Bucket) (err error) {
	if f.file == nil {
		if f.file, err = osfile.CreateTemp(f.dir, TempPrefix); err != nil {
			return err
		}

		// A misplaced cell may be personal data, so a crash must leave nothing behind.
		_ = os.Remove(f.file.Name()) // fails on Windows, where close removes the file
	}

	n, err := f.file.Write(b.Buffer)
	b.Buffer = b.Buffer[:0]
	b.chunks = append(b.chunks, chunk{f.size, int64(n)})
	f.size += int64(n)
	return err
}

// Chunks yields the content of b in order, in parts that consist of whole records. The slice is reused. An
// error ends the sequence.
func (f *File) Chunks(b *Bucket) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		var data []byte
		for _, c := range b.chunks {
			data = slices.Grow(data[:0], int(c.size))[:c.size]
			_, err := f.file.ReadAt(data, c.offset)
			wantsMore := yield(data, err)
			if err != nil || !wantsMore {
				return
			}
		}

		yield(b.Buffer, nil)
	}
}

// Close removes the file. If that fails, the file is removed at the next start.
func (f *File) Close() {
	if f.file != nil {
		_ = f.file.Close()
		_ = os.Remove(f.file.Name())
	}
}
