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

// add starts reading the file of a row, if it names one, and queues the row. It passes on the oldest rows if the
// queue is full, so its error may concern an earlier row.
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

	if namesPath(sourceRow) {
		go readFile()
	} else { // a goroutine would cost more
		readFile()
	}

	p.queue = append(p.queue, job)
	return p.drain(p.maxQueued, nil)
}

// finish waits for all queued rows. It passes them on unless there is an earlierErr, and returns the first error.
func (p *filePrefetcher) finish(earlierErr error) error { return p.drain(0, earlierErr) }

// drain waits for the oldest rows until at most maxRemaining are left. It passes them on until there is an error,
// and returns that error. err is an earlier error, or nil.
func (p *filePrefetcher) drain(maxRemaining int, err error) error {
	for ; len(p.queue) > maxRemaining; p.queue = slices.Delete(p.queue, 0, 1) {
		job := p.queue[0]
		<-job.done
		if err != nil {
			continue // the remaining reads must still finish
		}

		err = job.err
		if err == nil {
			err = p.emit(&job.sourceRow, job.file)
		}
	}

	return err
}
