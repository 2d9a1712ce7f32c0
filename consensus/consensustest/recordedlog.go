package consensustest

import (
	"bytes"
	"compress/gzip"
	"io"

	"github.com/fxamacker/cbor/v2"
)

// A RecordedLog is a recorded Raft log with the decisions that one build made when applying it.
type RecordedLog struct {
	_       struct{} `cbor:",toarray"`
	Name    string
	Entries []RecordedEntry
}

// A RecordedEntry is a log entry with a prefix of the decision digest after that entry.
type RecordedEntry struct {
	_           struct{} `cbor:",toarray"`
	Index, Term uint64
	IsCommand   bool // false for a Raft configuration change
	Data        []byte
	Digest      [8]byte
}

// EncodeLogs encodes logs for DecodeLogs.
func EncodeLogs(logs []RecordedLog) ([]byte, error) {
	data, err := cbor.Marshal(logs)
	if err != nil {
		return nil, err
	}

	var b bytes.Buffer
	zw := Must(gzip.NewWriterLevel(&b, gzip.BestCompression))
	if _, err := zw.Write(data); err != nil {
		return nil, err
	}

	err = zw.Close()
	return b.Bytes(), err
}

// DecodeLogs decodes the output of EncodeLogs.
func DecodeLogs(data []byte) (logs []RecordedLog, err error) {
	zr, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}

	raw, err := io.ReadAll(zr)
	if err != nil {
		return nil, err
	}

	return logs, cbor.Unmarshal(raw, &logs)
}
