package auditlog

import (
	"encoding/base64"
	"errors"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// An ExportedEntry is a decrypted entry with its position in the log.
type ExportedEntry struct {
	Log    string `json:"log"`
	Line   uint64 `json:"line"`   // shared by all entries in a block
	Signed bool   `json:"signed"` // an unbroken chain leads from it to a trusted signature of the same process
	Entry  Entry  `json:"entry"`
}

// Export is like Verify, and also passes each entry to emit, in order. It stops at emit's first
// error. unreadableCount counts the entries that none of the readers' keys decrypts, or that follow
// a corrupt block in its run. The entries between two signatures stay in memory.
func Export(
	cfg VerifyConfig,
	readerKeys []*sm2sig.PrivateKey,
	emit func(*ExportedEntry) error,
) (r *Report, unreadableCount int, err error) {
	x := &exporter{readerKeys: readerKeys, emit: emit}
	r, err = verify(cfg, x)
	return r, x.unreadableCount, err
}

// An exporter decrypts the entries that a scanner passes to it. A nil exporter does nothing.
type exporter struct {
	readerKeys []*sm2sig.PrivateKey
	emit       func(*ExportedEntry) error

	logName         string
	cipher          *sm4.Cipher // nil if the segment is for other readers
	decoder         blockDecoder
	pendingEntries  []*ExportedEntry // awaiting their signature
	unreadableCount int
	err             error
}

func (x *exporter) beginSegment(h *segmentHeader) {
	if x == nil {
		return
	}

	x.logName = h.Log
	x.cipher = nil
	x.decoder = blockDecoder{}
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
func (x *exporter) addBlock(lineNumber uint64, entryCount int, blockBase64 []byte) {
	if x == nil {
		return
	}

	var entries []Entry
	if ciphertext, err := base64.StdEncoding.Strict().AppendDecode(nil, blockBase64); err == nil && x.cipher != nil {
		if block, err := x.cipher.Decrypt(ciphertext, encodeLineNumber(lineNumber)); err == nil {
			entries = x.decoder.decodeBlock(lineNumber, block)
		}
	}

	if len(entries) != entryCount {
		x.unreadableCount += entryCount
		return
	}

	for _, e := range entries {
		x.pendingEntries = append(x.pendingEntries, &ExportedEntry{Log: x.logName, Line: lineNumber, Entry: e})
	}
}

func (x *exporter) emitPending(isSigned bool) {
	if x == nil {
		return
	}

	for _, r := range x.pendingEntries {
		r.Signed = isSigned
		if x.err == nil {
			x.err = x.emit(r)
		}
	}

	x.pendingEntries = nil
}

func (x *exporter) exportErr() error {
	if x == nil {
		return nil
	}

	return x.err
}
