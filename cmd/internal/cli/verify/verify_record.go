package verify

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// A disclosureLog is a file that records the disclosures that no node sees, one disclosure.Record
// per line. It is safe for concurrent use.
type disclosureLog struct {
	path string

	mu            sync.Mutex
	firstWriteErr error
}

func (flags *verifyFlags) newDisclosureLog() *disclosureLog {
	return &disclosureLog{path: cmp.Or(flags.disclosureLogPath, filepath.Clean(flags.registryDir)+".disclosures")}
}

// RecordVerdict implements verify.UsageRecorder. If the record of a disclosure cannot be made
// durable, it withholds the disclosure.
func (l *disclosureLog) RecordVerdict(v *verdict.Verdict, _ string) {
	record := disclosure.NewRecord(v)
	if record == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	if err := l.appendRecord(record); err != nil {
		v.WithholdDisclosure()
		if l.firstWriteErr == nil {
			l.firstWriteErr = fmt.Errorf("cannot record the disclosure, so nothing is disclosed; choose a different file with --record: %w",
				err)
		}
	}
}

func (l *disclosureLog) appendRecord(record *disclosure.Record) error {
	line, err := strictjson.Marshal(record)
	if err != nil {
		return err
	}

	file, err := os.OpenFile(l.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}

	_, err = file.Write(append(line, '\n'))
	return errors.Join(err, file.Sync(), file.Close())
}

// writeErr returns why a disclosure was withheld, or nil.
func (l *disclosureLog) writeErr() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.firstWriteErr
}
