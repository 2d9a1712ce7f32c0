package consensustest

import (
	"bytes"
	"compress/gzip"
	"io"

	"github.com/fxamacker/cbor/v2"
)

// A KeptLog is a recorded Raft log with the decisions that one build made when applying it.
type KeptLog struct {
	_       struct{} `cbor:",toarray"`
	Name    string
	Entries []KeptEntry
}

// A KeptEntry is a log entry with a prefix of the decision digest after that entry.
type KeptEntry struct {
	_           struct{} `cbor:",toarray"`
	Index, Term uint64
	Command     bool // false for a Raft configuration change
	Data        []byte
	Digest      [8]byte
}

// WriteLogs encodes logs for ReadLogs.
func WriteLogs(logs []KeptLog) ([]byte, error) {
	text, err := cbor.Marshal(logs)
	if err != nil {
		return nil, err
	}

	var b bytes.Buffer
	z := Must(gzip.NewWriterLevel(&b, gzip.BestCompression))
	if _, err := z.Write(text); err != nil {
		return nil, err
	}

	err = z.Close()
	return b.Bytes(), err
}

// ReadLogs decodes the output of WriteLogs.
func ReadLogs(data []byte) (logs []KeptLog, err error) {
	z, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}

	text, err := io.ReadAll(z)
	if err != nil {
		return nil, err
	}

	return logs, cbor.Unmarshal(text, &logs)
}
