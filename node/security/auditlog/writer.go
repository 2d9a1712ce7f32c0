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

// A segment ends when it exceeds either of these limits.
const (
	maxSegmentBytes = 16 << 20
	maxSegmentAge   = 24 * time.Hour
)

// A writer extends the chain. Once started, it relies only on its in-memory state, so it never
// signs what others put on the disk. It is not safe for concurrent use.
type writer struct {
	cfg *Config

	lastLine          uint64
	chainHash         trust.Digest
	endsWithSignature bool

	header       segmentHeader
	cipher       *sm4.Cipher
	encoder      blockEncoder
	file         *os.File // nil until the segment's first write
	durableBytes int64
	pendingLines []byte // lines that are not durable yet
}

// resume compares the end of the log with its witnesses, and begins a segment that records the
// result. It returns the findings.
func (w *writer) resume() (*Report, error) {
	s := &scanner{cfg: VerifyConfig{Dir: w.cfg.Dir, LogName: w.cfg.LogName, Witnesses: []Witness{w.cfg.HighWaterMark}}}
	checkpoint, err := ReadCheckpoint(w.cfg.CheckpointFile)
	if _, isCorrupt := trust.AsRefusal(err); err != nil && !isCorrupt && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	s.cfg.Witnesses = append(s.cfg.Witnesses, checkpoint)
	segmentNumbers, err := listSegments(w.cfg.Dir)
	if err != nil {
		return nil, err
	}

	if err := s.scan(w.segmentsToScan(segmentNumbers, s.cfg.Witnesses)); err != nil {
		return nil, err
	}

	h := segmentHeader{Segment: s.segment + 1, Start: true, Found: s.witnessConflict}
	switch newestWitnessLine := max(w.cfg.HighWaterMark.LineNumber, checkpoint.LineNumber); {
	case newestWitnessLine == 0 && s.Signatures > 0:
		h.Found = WitnessMissing
		s.addFinding(h.Found, s.Lines.To)
	case h.Found == "" && s.Witnessed < newestWitnessLine:
		h.Found = Rewritten
		s.addFinding(h.Found, newestWitnessLine)
	}

	if h.Found == "" && s.Segments > 0 { // otherwise the bytes are evidence
		if err := truncateAndSync(w.segmentPath(s.segment), s.completeLineBytes); err != nil {
			return nil, err
		}

		h.Discarded = s.TornBytes
		if s.completeLineBytes == 0 {
			h.Segment--
		}
	}

	// A key server refuses to sign lower line numbers.
	w.lastLine = max(s.Lines.To, w.cfg.HighWaterMark.lastRequiredLine(), checkpoint.lastRequiredLine())
	w.chainHash = s.chainHash
	return &s.Report, w.beginSegment(h)
}

// segmentsToScan returns the last segments that together contain the lines of all witnesses.
// Without a witness it returns all segments.
func (w *writer) segmentsToScan(segmentNumbers []uint64, witnesses []Witness) []uint64 {
	var oldestWitnessLine uint64
	for _, witness := range witnesses {
		if n := witness.LineNumber; n > 0 && (oldestWitnessLine == 0 || n < oldestWitnessLine) {
			oldestWitnessLine = n
		}
	}

	for i := len(segmentNumbers) - 1; i > 0; i-- {
		if firstLine, _, ok := w.readHeader(segmentNumbers[i]); ok && firstLine <= oldestWitnessLine {
			return segmentNumbers[i:]
		}
	}

	return segmentNumbers
}

// truncateAndSync truncates a file and makes it durable, which a killed process may not have done.
func truncateAndSync(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}

	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}

func (w *writer) segmentPath(segment uint64) string {
	return filepath.Join(w.cfg.Dir, segmentName(segment))
}

func (w *writer) readHeader(segment uint64) (firstLine uint64, h segmentHeader, ok bool) {
	text, _ := readFilePrefix(w.segmentPath(segment), 16<<10)
	l, ok := parseLine(text[:bytes.IndexByte(text, '\n')+1])
	ok = ok && strictjson.Unmarshal(l.body, &h) == nil
	return l.number, h, ok
}

// beginSegment starts a segment under a new key. There must be no pending lines.
func (w *writer) beginSegment(h segmentHeader) error {
	var key [sm4.KeySize]byte
	_, _ = rand.Read(key[:]) // never fails
	for _, reader := range w.cfg.ReaderKeys {
		encryptedKey, err := reader.Encrypt(key[:], sm2sig.C1C3C2)
		if err != nil {
			return err
		}

		h.Keys = append(h.Keys, wrappedKey{reader.ID(), encryptedKey})
	}

	h.Log = w.cfg.LogName
	h.Time = w.cfg.Now()
	h.Previous = w.chainHash
	w.closeFile()
	w.header = h
	w.cipher = sm4.New(key)
	w.encoder = blockEncoder{}
	w.durableBytes = 0
	w.addLine(kindSegment, mustMarshal(h))
	return nil
}

func (w *writer) closeFile() {
	if w.file != nil {
		_ = w.file.Close() // flush has already reported the errors that matter
		w.file = nil
	}
}

// flushAndRotate writes the pending lines and begins the next segment if it is due. It also begins
// a new segment if another program has altered the open one, because lines appended there would be
// lost.
func (w *writer) flushAndRotate() (wasTampered bool, err error) {
	if err := w.flush(); err != nil {
		return false, err
	}

	wasTampered = w.isSegmentTampered()
	if wasTampered || w.durableBytes >= maxSegmentBytes || w.cfg.Now() >= w.header.Time.Add(maxSegmentAge) {
		err = w.beginSegment(segmentHeader{Segment: w.header.Segment + 1})
	}

	return wasTampered, err
}

// isSegmentTampered reports whether another program has deleted, replaced or resized the open
// segment. There must be no pending lines.
func (w *writer) isSegmentTampered() bool {
	pathInfo, err := os.Stat(w.segmentPath(w.header.Segment))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}

	openInfo, err := w.file.Stat()
	return err == nil && (!os.SameFile(pathInfo, openInfo) || openInfo.Size() != w.durableBytes)
}

func (w *writer) addLine(kind string, body []byte) {
	l := line{number: w.lastLine + 1, kind: kind, body: body}
	l.chainHash = l.computeChainHash(w.chainHash)
	w.lastLine = l.number
	w.chainHash = l.chainHash
	w.endsWithSignature = kind == kindSignature
	w.pendingLines = l.appendTo(w.pendingLines)
}

// addEntries adds a line for each block that the entries fill.
func (w *writer) addEntries(entries []Entry) {
	parts := make([]Entry, 0, len(entries))
	for i := range entries {
		parts = entries[i].appendSplitEntries(parts)
	}

	for len(parts) > 0 {
		if w.encoder.isFull() {
			w.encoder = blockEncoder{}
		}

		block, n := w.encoder.encodeBlock(w.lastLine+1, parts)
		ciphertext := w.cipher.Encrypt(block, encodeLineNumber(w.lastLine+1))
		w.addLine(kindEntries, base64.StdEncoding.AppendEncode(fmt.Appendf(nil, "%d ", n), ciphertext))
		parts = parts[n:]
	}
}

// flush makes the pending lines durable. After a failure it writes all of them again, because a
// failed fsync may drop its pages.
func (w *writer) flush() (err error) {
	if len(w.pendingLines) == 0 {
		return nil
	}

	if w.file == nil {
		if w.file, err = os.OpenFile(w.segmentPath(w.header.Segment), os.O_WRONLY|os.O_CREATE, 0o600); err != nil {
			return err
		}
	}

	if _, err := w.file.WriteAt(w.pendingLines, w.durableBytes); err != nil {
		return err
	}

	if err := w.cfg.syncFile(w.file); err != nil {
		return err
	}

	if w.durableBytes == 0 {
		if err := atomicfile.SyncDir(w.cfg.Dir); err != nil {
			return err
		}
	}

	w.durableBytes += int64(len(w.pendingLines))
	w.pendingLines = w.pendingLines[:0]
	return nil
}

// sign adds a signature and returns it. There must be no pending lines, or a crash could leave the
// key server's high-water mark ahead of the disk.
func (w *writer) sign() ([]byte, error) {
	envelope, err := signatureFormat.Sign(
		mustMarshal(signaturePayload{w.cfg.LogName, w.lastLine, w.chainHash}),
		w.cfg.SigningKey,
	)
	if err == nil {
		w.addLine(kindSignature, envelope)
	}

	return envelope, err
}

// announceExpiry returns the oldest segments whose successors began before the retention period,
// and adds a line that records their expiry.
func (w *writer) announceExpiry() ([]uint64, error) {
	segmentNumbers, err := listSegments(w.cfg.Dir)
	expiredCount := 0
	for i := 1; i < len(segmentNumbers) && segmentNumbers[i] <= w.header.Segment; i++ {
		// The extra hour allows for an auditor whose clock is behind.
		if _, h, ok := w.readHeader(segmentNumbers[i]); ok && h.Time.Add(w.cfg.Retention+time.Hour) > w.cfg.Now() {
			break
		} else if ok {
			expiredCount = i
		}
	}

	if expiredCount > 0 {
		w.addLine(kindExpire, mustMarshal(expiryNotice{segmentNumbers[expiredCount]}))
	}

	return segmentNumbers[:expiredCount], err
}
