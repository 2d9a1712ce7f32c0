package changes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"github.com/hutong-project/hutong/node/base/atomicfile"
)

// A member's file has three lines: the whole record, its summary, and the offset of the summary. A
// node starts by reading only the last two, because the history can have megabytes.

// offsetLineBytes is the size of the last line, including the newline.
const offsetLineBytes = 11

// writeRecordFile replaces the file at path with r, which must have the whole history.
func writeRecordFile(path string, r *memberRecord) error {
	var content bytes.Buffer
	encoder := json.NewEncoder(&content)
	if err := encoder.Encode(r); err != nil {
		return err
	}

	summaryOffset := content.Len()
	if err := encoder.Encode(r.summary()); err != nil {
		return err
	}

	fmt.Fprintf(&content, "%0*d\n", offsetLineBytes-1, summaryOffset)
	return atomicfile.Replace(path, content.Bytes(), func(string) error { return nil })
}

// readWholeRecord returns the record in the file at path, with the whole history.
func readWholeRecord(path string) (*memberRecord, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	return decodeRecord(file)
}

// errNoSummary is returned for a file that does not end with the offset of a summary.
var errNoSummary = errors.New("the file has no summary")

// readSummary returns the summary of the record in the file at path.
func readSummary(path string) (*memberRecord, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	if _, err := file.Seek(-offsetLineBytes, io.SeekEnd); err != nil {
		return nil, err
	}

	offsetLine, err := io.ReadAll(file)
	if err != nil {
		return nil, err
	}

	offset, err := strconv.ParseInt(string(bytes.TrimSuffix(offsetLine, []byte("\n"))), 10, 64)
	if err != nil {
		return nil, errNoSummary
	}

	if _, err := file.Seek(offset, io.SeekStart); err != nil {
		return nil, err
	}

	return decodeRecord(file)
}

// decodeRecord reads the next JSON value. It rejects a record with a different layout, in which the
// lists would appear to have no changes.
func decodeRecord(r io.Reader) (*memberRecord, error) {
	decoder := json.NewDecoder(r)
	decoder.DisallowUnknownFields()

	record := new(memberRecord)
	if err := decoder.Decode(record); err != nil {
		return nil, err
	}

	return record, nil
}
