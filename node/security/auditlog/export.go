package auditlog

import (
	"encoding/base64"
	"errors"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// A Record is a decrypted entry with its place.
type Record struct {
	Log    string `json:"log"`
	Line   uint64 `json:"line"`   // the entries of a block share it
	Signed bool   `json:"signed"` // an unbroken chain leads from it to a trusted signature of the same process
	Entry  Entry  `json:"entry"`
}

// Export is like Verify, and also passes each entry to emit, in order. It stops at emit's first
// error. unreadable counts the entries that none of the readers' keys decrypts, or that follow a
// damaged block in its run. The entries between two signatures stay in memory.
func Export(c Check, readers []*sm2sig.PrivateKey, emit func(*Record) error) (r *Report, unreadable int, err error) {
	x := &exporter{readers: readers, emit: emit}
	r, err = verify(c, x)
	return r, x.unreadable, err
}

// An exporter decrypts the entries that a scanner passes. A nil exporter does nothing.
type exporter struct {
	readers []*sm2sig.PrivateKey
	emit    func(*Record) error

	log        string
	cipher     *sm4.Cipher // nil if the segment is for other readers
	unpacker   unpacker
	waiting    []*Record // for their signature
	unreadable int
	err        error
}

func (x *exporter) begin(h *header) {
	if x == nil {
		return
	}

	x.log = h.Log
	x.cipher = nil
	x.unpacker = unpacker{}
	for _, reader := range x.readers {
		for _, wrapped := range h.Keys {
			if wrapped.Reader != reader.Public().ID() {
				continue
			}

			if key, err := reader.Decrypt(wrapped.Key, sm2sig.C1C3C2); len(key) == sm4.KeySize {
				x.cipher = sm4.New([sm4.KeySize]byte(key))
			} else if err != nil && !errors.Is(err, sm2sig.ErrDecryption) {
				x.err = err
			}

			break
		}
	}
}

// take reads the block of a line, as parseEntries returns it.
func (x *exporter) take(line uint64, count int, text []byte) {
	if x == nil {
		return
	}

	var entries []Entry
	if ciphertext, err := base64.StdEncoding.Strict().AppendDecode(nil, text); err == nil && x.cipher != nil {
		if block, err := x.cipher.Decrypt(ciphertext, numberBytes(line)); err == nil {
			entries = x.unpacker.unpack(line, block)
		}
	}

	if len(entries) != count {
		x.unreadable += count
		return
	}

	for _, e := range entries {
		x.waiting = append(x.waiting, &Record{Log: x.log, Line: line, Entry: e})
	}
}

func (x *exporter) release(signed bool) {
	if x == nil {
		return
	}

	for _, r := range x.waiting {
		r.Signed = signed
		if x.err == nil {
			x.err = x.emit(r)
		}
	}

	x.waiting = nil
}

func (x *exporter) failure() error {
	if x == nil {
		return nil
	}

	return x.err
}
