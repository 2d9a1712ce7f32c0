package auditlog

import (
	"encoding/base64"
	"errors"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// A Record is a decrypted entry with its position in the log.
type Record struct {
	Log    string `json:"log"`
	Line   uint64 `json:"line"`   // shared by all entries in a block
	Signed bool   `json:"signed"` // an unbroken chain leads from it to a trusted signature of the same process
	Entry  Entry  `json:"entry"`
}

// Export is like Verify, and also passes each entry to emit, in order. It stops at emit's first
// error. unreadable counts the entries that none of the readers' keys decrypts, or that follow a
// corrupt block in its run. The entries between two signatures stay in memory.
func Export(
	c VerifyConfig,
	readers []*sm2sig.PrivateKey,
	emit func(*Record) error,
) (r *Report, unreadable int, err error) {
	x := &exporter{readerKeys: readers, emit: emit}
	r, err = verify(c, x)
	return r, x.unreadableCount, err
}

// An exporter decrypts the entries that a scanner passes to it. A nil exporter does nothing.
type exporter struct {
	readerKeys []*sm2sig.PrivateKey
	emit       func(*Record) error

	logName         string
	cipher          *sm4.Cipher // nil if the segment is for other readers
	unpacker        unpacker
	pendingRecords  []*Record // awaiting their signature
	unreadableCount int
	err             error
}

func (x *exporter) beginSegment(h *header) {
	if x == nil {
		return
	}

	x.logName = h.Log
	x.cipher = nil
	x.unpacker = unpacker{}
	for _, reader := range x.readerKeys {
		for _, segmentKey := range h.Keys {
			if segmentKey.Reader != reader.Public().ID() {
				continue
			}

			if key, err := reader.Decrypt(segmentKey.Key, sm2sig.C1C3C2); len(key) == sm4.KeySize {
				x.cipher = sm4.New([sm4.KeySize]byte(key))
			} else if err != nil && !errors.Is(err, sm2sig.ErrDecryption) {
				x.err = err
			}

			break
		}
	}
}

// addBlock reads the block of a line, as parseEntries returns it.
func (x *exporter) addBlock(line uint64, count int, blockBase64 []byte) {
	if x == nil {
		return
	}

	var entries []Entry
	if ciphertext, err := base64.StdEncoding.Strict().AppendDecode(nil, blockBase64); err == nil && x.cipher != nil {
		if block, err := x.cipher.Decrypt(ciphertext, numberBytes(line)); err == nil {
			entries = x.unpacker.unpack(line, block)
		}
	}

	if len(entries) != count {
		x.unreadableCount += count
		return
	}

	for _, e := range entries {
		x.pendingRecords = append(x.pendingRecords, &Record{Log: x.logName, Line: line, Entry: e})
	}
}

func (x *exporter) emitPending(isSigned bool) {
	if x == nil {
		return
	}

	for _, r := range x.pendingRecords {
		r.Signed = isSigned
		if x.err == nil {
			x.err = x.emit(r)
		}
	}

	x.pendingRecords = nil
}

func (x *exporter) exportErr() error {
	if x == nil {
		return nil
	}

	return x.err
}
