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

// A recordFile keeps the disclosures that no node sees, one disclosure.Record on each line. It is
// safe for concurrent use.
type recordFile struct {
	path string

	mu     sync.Mutex
	failed error // the first failure to write
}

func (flags *verifyFlags) recordFile() *recordFile {
	return &recordFile{path: cmp.Or(flags.record, filepath.Clean(flags.registry)+".disclosures")}
}

// Judged implements verify.Records. If the record of a disclosure cannot be made durable, it takes
// the disclosure back.
func (f *recordFile) RecordVerdict(v *verdict.Verdict, _ string) {
	record := disclosure.NewRecord(v)
	if record == nil {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	if err := f.add(record); err != nil {
		v.WithholdDisclosure()
		if f.failed == nil {
			f.failed = fmt.Errorf("nothing is disclosed without a record; choose another file with --record: %w", err)
		}
	}
}

func (f *recordFile) add(record *disclosure.Record) error {
	line, err := strictjson.Marshal(record)
	if err != nil {
		return err
	}

	file, err := os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}

	_, err = file.Write(append(line, '\n'))
	return errors.Join(err, file.Sync(), file.Close())
}

// err returns why a disclosure was taken back, or nil.
func (f *recordFile) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failed
}
