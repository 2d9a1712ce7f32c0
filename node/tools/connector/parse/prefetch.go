package parse

import (
	"slices"

	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// A filePrefetcher reads the sealed files of the next rows on all cores, and passes the rows on in
// their order. Hashing a file takes milliseconds, and the rest of a row microseconds.
type filePrefetcher struct {
	parser *parser
	// emit receives each row with its file, which is nil if the row names none.
	emit func(*source.Row, *sealedFile) error
	// maxQueued limits the length of queue. It is above the number of cores, so that a slow file
	// leaves no core idle.
	maxQueued int
	queue     []*prefetchJob
}

type prefetchJob struct {
	sourceRow source.Row
	done      chan struct{} // closed when file and err are set
	file      *sealedFile
	err       error
}

func (p *filePrefetcher) add(sourceRow *source.Row) error {
	hasFile := namesFile(sourceRow)
	if !hasFile && len(p.queue) == 0 {
		return p.emit(sourceRow, nil)
	}

	job := &prefetchJob{sourceRow: *sourceRow, done: make(chan struct{})}
	readFile := func() {
		defer close(job.done)
		if hasFile {
			file, err := p.parser.readSealedFile(&job.sourceRow)
			job.file = &file
			job.err = err
		}
	}

	if hasFile && sourceRow.Fields[source.ColumnDigest] == "" {
		go readFile()
	} else { // a goroutine would cost more
		readFile()
	}

	p.queue = append(p.queue, job)
	return p.drain(p.maxQueued, nil)
}

// drain waits for the oldest rows until at most maxRemaining are left. It passes them on unless
// there has been an error, which it returns.
func (p *filePrefetcher) drain(maxRemaining int, err error) error {
	for ; len(p.queue) > maxRemaining; p.queue = slices.Delete(p.queue, 0, 1) {
		job := p.queue[0]
		<-job.done
		if err != nil {
			continue // the remaining reads must still finish
		}

		if err = job.err; err != nil {
			continue
		}

		err = p.emit(&job.sourceRow, job.file)
	}

	return err
}
