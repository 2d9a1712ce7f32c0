package auditlog

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A segment ends when it exceeds one of these.
const (
	segmentBytes = 16 << 20
	segmentAge   = 24 * time.Hour
)

// A writer extends the chain. After its start it relies on its memory alone, so it never signs what
// others put on the disk. It is not safe for concurrent use.
type writer struct {
	cfg *Config

	number uint64 // of the last line
	chain  trust.Digest
	signed bool // the last line is a signature

	header  header
	cipher  *sm4.Cipher
	packer  packer
	file    *os.File // nil until the segment's first write
	durable int64    // bytes of file
	pending []byte   // lines that are not durable yet
}

// resume compares the end of the log with its witnesses, and begins a segment that records the
// result. It returns the findings.
func (w *writer) resume() (*Report, error) {
	s := &scanner{check: Check{Dir: w.cfg.Dir, Log: w.cfg.Name, Witnesses: []Witness{w.cfg.HighWaterMark}}}
	kept, err := ReadCheckpoint(w.cfg.Checkpoint)
	if _, damaged := trust.AsRefusal(err); err != nil && !damaged && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	s.check.Witnesses = append(s.check.Witnesses, kept)
	numbers, err := segments(w.cfg.Dir)
	if err != nil {
		return nil, err
	}

	if err := s.scan(w.witnessed(numbers, s.check.Witnesses)); err != nil {
		return nil, err
	}

	h := header{Segment: s.segment + 1, Start: true, Found: s.contradicted}
	switch newest := max(w.cfg.HighWaterMark.Number, kept.Number); {
	case newest == 0 && s.Signatures > 0:
		h.Found = WitnessMissing
		s.find(h.Found, s.Lines.To)
	case h.Found == "" && s.Witnessed < newest:
		h.Found = Rewritten
		s.find(h.Found, newest)
	}

	if h.Found == "" && s.Segments > 0 { // otherwise the bytes are evidence
		if err := keepStart(w.path(s.segment), s.whole); err != nil {
			return nil, err
		}

		h.Discarded = s.Torn
		if s.whole == 0 {
			h.Segment--
		}
	}

	// a key server refuses lower numbers
	w.number = max(s.Lines.To, w.cfg.HighWaterMark.last(), kept.last())
	w.chain = s.chain
	return &s.Report, w.begin(h)
}

// witnessed returns the last segments that together contain the lines of all witnesses. Without a
// witness it returns all segments.
func (w *writer) witnessed(numbers []uint64, witnesses []Witness) []uint64 {
	var oldest uint64
	for _, witness := range witnesses {
		if n := witness.Number; n > 0 && (oldest == 0 || n < oldest) {
			oldest = n
		}
	}

	for i := len(numbers) - 1; i > 0; i-- {
		if first, _, ok := w.readHeader(numbers[i]); ok && first <= oldest {
			return numbers[i:]
		}
	}

	return numbers
}

// keepStart truncates a file and makes it durable, which a killed process may not have done.
func keepStart(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}

	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}

func (w *writer) path(segment uint64) string { return filepath.Join(w.cfg.Dir, segmentName(segment)) }

func (w *writer) readHeader(segment uint64) (first uint64, h header, ok bool) {
	text, _ := readStart(w.path(segment), 16<<10)
	l, ok := parseLine(text[:bytes.IndexByte(text, '\n')+1])
	ok = ok && strictjson.Unmarshal(l.body, &h) == nil
	return l.number, h, ok
}

// begin starts a segment under a new key. Nothing may be pending.
func (w *writer) begin(h header) error {
	var key [sm4.KeySize]byte
	_, _ = rand.Read(key[:]) // never fails
	for _, reader := range w.cfg.Readers {
		wrapped, err := reader.Encrypt(key[:], sm2sig.C1C3C2)
		if err != nil {
			return err
		}

		h.Keys = append(h.Keys, wrappedKey{reader.ID(), wrapped})
	}

	h.Log = w.cfg.Name
	h.Time = w.cfg.Now()
	h.Previous = w.chain
	w.closeFile()
	w.header = h
	w.cipher = sm4.New(key)
	w.packer = packer{}
	w.durable = 0
	w.add(kindSegment, encode(h))
	return nil
}

func (w *writer) closeFile() {
	if w.file != nil {
		_ = w.file.Close() // write has reported the errors that matter
		w.file = nil
	}
}

// prepare writes what is pending, and begins the next segment if it is due.
// It also leaves a displaced segment, in which further lines would be lost.
func (w *writer) prepare() (displaced bool, err error) {
	if err := w.write(); err != nil {
		return false, err
	}

	displaced = w.displaced()
	if displaced || w.durable >= segmentBytes || w.cfg.Now() >= w.header.Time.Add(segmentAge) {
		err = w.begin(header{Segment: w.header.Segment + 1})
	}

	return displaced, err
}

// displaced reports whether another program has deleted, replaced or resized the open segment.
// Nothing may be pending.
func (w *writer) displaced() bool {
	named, err := os.Stat(w.path(w.header.Segment))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}

	open, err := w.file.Stat()
	return err == nil && (!os.SameFile(named, open) || open.Size() != w.durable)
}

func (w *writer) add(kind string, body []byte) {
	l := line{number: w.number + 1, kind: kind, body: body}
	l.chain = l.link(w.chain)
	w.number = l.number
	w.chain = l.chain
	w.signed = kind == kindSignature
	w.pending = l.appendTo(w.pending)
}

// addEntries adds a line for each block that the entries fill.
func (w *writer) addEntries(entries []Entry) {
	parts := make([]Entry, 0, len(entries))
	for i := range entries {
		parts = entries[i].appendParts(parts)
	}

	for len(parts) > 0 {
		if w.packer.full() {
			w.packer = packer{}
		}

		block, n := w.packer.pack(w.number+1, parts)
		ciphertext := w.cipher.Encrypt(block, numberBytes(w.number+1))
		w.add(kindEntries, base64.StdEncoding.AppendEncode(fmt.Appendf(nil, "%d ", n), ciphertext))
		parts = parts[n:]
	}
}

// write makes the pending lines durable. After a failure it writes all of them again, because a
// failed fsync may drop its pages.
func (w *writer) write() (err error) {
	if len(w.pending) == 0 {
		return nil
	}

	if w.file == nil {
		if w.file, err = os.OpenFile(w.path(w.header.Segment), os.O_WRONLY|os.O_CREATE, 0o600); err != nil {
			return err
		}
	}

	if _, err := w.file.WriteAt(w.pending, w.durable); err != nil {
		return err
	}

	if err := w.cfg.sync(w.file); err != nil {
		return err
	}

	if w.durable == 0 {
		if err := atomicfile.SyncDir(w.cfg.Dir); err != nil {
			return err
		}
	}

	w.durable = w.durable + int64(len(w.pending))
	w.pending = w.pending[:0]
	return nil
}

// sign adds a signature and returns it. Nothing may be pending, or a crash could leave the key
// server's high-water mark ahead of the disk.
func (w *writer) sign() ([]byte, error) {
	envelope, err := signatureFormat.Sign(encode(statement{w.cfg.Name, w.number, w.chain}), w.cfg.Key)
	if err == nil {
		w.add(kindSignature, envelope)
	}

	return envelope, err
}

// announceExpiry returns the oldest segments whose successors began before the retention period,
// and adds a line that says so.
func (w *writer) announceExpiry() ([]uint64, error) {
	numbers, err := segments(w.cfg.Dir)
	n := 0
	for i := 1; i < len(numbers) && numbers[i] <= w.header.Segment; i++ {
		// the auditor's clock may lag
		if _, h, ok := w.readHeader(numbers[i]); ok && h.Time.Add(w.cfg.Keep+time.Hour) > w.cfg.Now() {
			break
		} else if ok {
			n = i
		}
	}

	if n > 0 {
		w.add(kindExpire, encode(expiry{numbers[n]}))
	}

	return numbers[:n], err
}
