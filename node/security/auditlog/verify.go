package auditlog

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A VerifyConfig identifies a log and the keys and witnesses that its auditor trusts.
type VerifyConfig struct {
	Dir         string
	LogName     string              // the expected name; if empty, only the witnesses vouch for the name
	TrustedKeys []*sm2sig.PublicKey // oldest first
	Witnesses   []Witness           // obtained before the directory is read or copied
	Now         trust.Time          // for the retention period
}

// Verify checks a log, which may be in use. Tampering is reported in the result, not as an error:
// see Report.Err. An error means that the files are unreadable or that a checkpoint is not signed
// by a trusted key.
func Verify(cfg VerifyConfig) (*Report, error) { return verify(cfg, nil) }

func verify(cfg VerifyConfig, exp *exporter) (*Report, error) {
	if len(cfg.TrustedKeys) == 0 {
		return nil, errors.New("verifying an audit log requires a trusted key")
	}

	for _, w := range cfg.Witnesses {
		if w.checkpoint != nil && signerIndex(w.checkpoint, cfg.TrustedKeys) < 0 {
			return nil, trust.Refuse(trust.RefusalCode(UntrustedSignature),
				"the checkpoint is not signed by a trusted key")
		}
	}

	segmentNumbers, err := listSegments(cfg.Dir)
	if err != nil {
		return nil, err
	}

	s := &scanner{cfg: cfg, exporter: exp}
	if err := s.scan(segmentNumbers); err != nil {
		return nil, err
	}

	if len(segmentNumbers) > 0 && segmentNumbers[0] > 1 {
		if s.expiredBefore < segmentNumbers[0] {
			s.Findings = append(s.Findings, Finding{SegmentRemoved, segmentNumbers[0] - 1, s.Lines.From})
		} else if s.Since.Add(MinRetention) > cfg.Now {
			s.Findings = append(s.Findings, Finding{ExpiredEarly, segmentNumbers[0] - 1, s.Lines.From})
		}
	}

	s.checkStartTruncation(segmentNumbers)
	for _, w := range cfg.Witnesses {
		if s.isFromOtherLog(w) {
			s.Findings = append(s.Findings, Finding{OtherCheckpoint, s.segment, w.LineNumber})
		}
	}

	return &s.Report, nil
}

// isFromOtherLog reports whether the auditor supplied a checkpoint of a different log. Such a
// checkpoint gets its own finding and says nothing about the lines of this log.
func (s *scanner) isFromOtherLog(w Witness) bool {
	return s.cfg.TrustedKeys != nil && w.checkpoint != nil && s.Log != "" && w.logName != s.Log
}

// checkStartTruncation accounts for the lines before the first retained line. A witness of such a
// line causes a finding, unless the auditor's date on the witness shows that the line has expired.
func (s *scanner) checkStartTruncation(segmentNumbers []uint64) {
	if len(segmentNumbers) == 0 || (len(s.Findings) > 0 && s.Findings[0].Segment <= segmentNumbers[0]) {
		return
	}

	isTruncated := segmentNumbers[0] == 1 && s.Lines.From > 1
	for _, w := range s.cfg.Witnesses {
		switch {
		case w.LineNumber == 0 || w.LineNumber >= s.Lines.From || s.isFromOtherLog(w):
		case !w.fetchedAt.IsZero() && w.fetchedAt.Add(MinRetention) <= s.cfg.Now:
			s.ExpiredCheckpoints++
		default:
			isTruncated = true
		}
	}

	if isTruncated {
		s.Findings = append(s.Findings, Finding{StartTruncated, segmentNumbers[0], s.Lines.From})
	}
}

// A scanner follows the hash chain. After a finding it continues from the values recorded in the
// files, so that one problem does not hide those in later segments.
type scanner struct {
	Report
	cfg      VerifyConfig // without Keys, signatures are not checked
	exporter *exporter    // may be nil

	segment              uint64
	chainHash            trust.Digest // of line Lines.To
	firstUnsignedLine    uint64       // the first line since the last signature, or 0
	newestKeyIndex       int          // index of the newest key that has signed
	stoppedCleanly       bool         // only signatures have followed a stop line
	pendingExpiredBefore uint64       // becomes expiredBefore once a signature covers the expiry line
	expiredBefore        uint64
	completeLineBytes    int64       // bytes of the last segment before an interrupted write
	witnessConflict      FindingCode // how the log contradicts a witness, if it does
}

func (s *scanner) scan(segmentNumbers []uint64) error {
	s.Log = s.cfg.LogName
	for i, n := range segmentNumbers {
		s.segment = n
		if i > 0 && n != segmentNumbers[i-1]+1 {
			s.addFinding(SegmentRemoved, s.Lines.To+1)
		}

		if err := s.scanFile(i == len(segmentNumbers)-1); err != nil {
			return err
		}

		s.Segments++
	}

	s.endProcessLines()
	for _, w := range s.cfg.Witnesses {
		if w.lastRequiredLine() > s.Lines.To && !s.isFromOtherLog(w) {
			s.witnessConflict = EndTruncated
			s.Findings = append(s.Findings, Finding{EndTruncated, s.segment, s.Lines.To + 1})
			break
		}
	}

	return s.exporter.exportErr()
}

func (s *scanner) scanFile(isLast bool) error {
	f, err := os.Open(filepath.Join(s.cfg.Dir, segmentName(s.segment)))
	if err != nil {
		return err
	}
	defer f.Close()

	r := bufio.NewReaderSize(f, maxLineBytes)
	for s.completeLineBytes = 0; s.exporter.exportErr() == nil; {
		text, err := r.ReadSlice('\n')
		if err != nil && err != io.EOF && err != bufio.ErrBufferFull {
			return err
		}

		// A power failure leaves part of a line, or zeros in place of some blocks.
		if isLast && (err == io.EOF || bytes.IndexByte(text, 0) >= 0) {
			var remainingBytes int64
			if err != io.EOF {
				if remainingBytes, err = io.Copy(io.Discard, r); err != nil {
					return err
				}
			}

			s.TornBytes = uint64(len(text)) + uint64(remainingBytes)
			break
		}

		if len(text) == 0 {
			if s.completeLineBytes == 0 {
				s.addFinding(SegmentRemoved, s.Lines.To+1)
			}

			break
		}

		s.processLine(text)
		s.completeLineBytes += int64(len(text))
	}

	return nil
}

// addFinding records a finding if it is the first in its segment. Later findings are mostly
// consequences of the first.
func (s *scanner) addFinding(code FindingCode, lineNumber uint64) {
	s.exporter.emitPending(false)
	s.pendingExpiredBefore = 0
	if n := len(s.Findings); n == 0 || s.Findings[n-1].Segment != s.segment {
		s.Findings = append(s.Findings, Finding{code, s.segment, lineNumber})
	} else if f := &s.Findings[n-1]; code == LinesReordered && f.Code == LineRemoved && f.Line == lineNumber {
		f.Code = LinesReordered // the missing line has turned up
	}
}

func (s *scanner) processLine(text []byte) {
	l, ok := parseLine(text)
	if !ok {
		if bytes.HasSuffix(text, []byte("\n")) || len(text) == maxLineBytes {
			s.addFinding(LineChanged, s.Lines.To+1)
		} else {
			s.addFinding(EndTruncated, s.Lines.To+1)
		}

		return
	}

	if l.kind == kindSegment && s.completeLineBytes == 0 {
		s.processHeader(&l)
	}

	intact := s.checkLink(&l)
	switch l.kind {
	case kindSegment, kindStop:
	case kindSignature:
		s.processSignature(&l)
	case kindEntries:
		count, block := parseEntries(l.body)
		intact = intact && count > 0
		s.Entries += uint64(count)
		s.exporter.addBlock(l.number, count, block)
	case kindExpire:
		var e expiryNotice
		intact = intact && strictjson.Unmarshal(l.body, &e) == nil
		s.pendingExpiredBefore = e.Before
	default:
		intact = false
	}

	if !intact || (l.kind == kindSegment) != (s.completeLineBytes == 0) {
		s.addFinding(LineChanged, l.number)
	}

	if l.kind != kindSignature {
		s.firstUnsignedLine = cmp.Or(s.firstUnsignedLine, l.number)
		s.stoppedCleanly = l.kind == kindStop
	}

	s.Lines = LineRange{cmp.Or(s.Lines.From, l.number), l.number}
	s.chainHash = l.chainHash
	s.checkWitnesses()
}

// checkLink reports whether l is the next link of the chain, and records a finding if it is not.
func (s *scanner) checkLink(l *line) bool {
	expectedLine := *l
	expectedLine.number = s.Lines.To + 1
	switch hashMatches := expectedLine.computeChainHash(s.chainHash) == l.chainHash; {
	case hashMatches && l.number == expectedLine.number:
		return true
	case hashMatches, l.number == expectedLine.number:
		s.addFinding(LineChanged, expectedLine.number)
	case l.number > expectedLine.number:
		s.addFinding(LineRemoved, expectedLine.number)
	default:
		s.addFinding(LinesReordered, l.number)
	}

	return false
}

func (s *scanner) processHeader(l *line) {
	var h segmentHeader
	if strictjson.Unmarshal(l.body, &h) != nil || l.computeChainHash(h.Previous) != l.chainHash {
		s.addFinding(LineChanged, l.number)
		return
	}

	s.Log = cmp.Or(s.Log, h.Log)
	wasInterrupted := !s.stoppedCleanly || h.Discarded > 0
	switch {
	case h.Log != s.Log:
		s.addFinding(OtherLog, l.number)
	case h.Segment != s.segment:
		s.addFinding(LinesReordered, l.number)
	case explanations[h.Found] != "" && s.cfg.TrustedKeys != nil: // a node reports it only once
		s.addFinding(h.Found, s.Lines.To+1)
	case h.Start && s.Segments > 0 && wasInterrupted:
		s.Crashes = append(s.Crashes, Crash{l.number, h.Time, h.Discarded})
	}

	if h.Start {
		s.endProcessLines()
	}

	if s.Segments == 0 { // its predecessors may have expired
		s.Since = h.Time
		s.Lines.To = l.number - 1
		s.chainHash = h.Previous
	}

	s.exporter.beginSegment(&h)
}

// endProcessLines marks the end of the lines that one process wrote, so that the next process's
// signatures do not cover lines that were left unsigned.
func (s *scanner) endProcessLines() {
	if s.firstUnsignedLine > 0 {
		s.Unsigned = append(s.Unsigned, LineRange{s.firstUnsignedLine, s.Lines.To})
	}

	s.firstUnsignedLine = 0
	s.pendingExpiredBefore = 0
	s.exporter.emitPending(false)
}

func (s *scanner) processSignature(l *line) {
	w, err := ParseCheckpoint(l.body)
	if err != nil || w.Digest != (signaturePayload{s.Log, s.Lines.To, s.chainHash}).digest() {
		s.addFinding(LineChanged, cmp.Or(s.firstUnsignedLine, l.number))
	} else if s.cfg.TrustedKeys != nil {
		switch keyIndex := signerIndex(w.checkpoint, s.cfg.TrustedKeys); {
		case keyIndex < 0:
			s.addFinding(UntrustedSignature, l.number)
		case keyIndex < s.newestKeyIndex:
			s.addFinding(RetiredKey, l.number)
		default:
			s.newestKeyIndex = keyIndex
			s.expiredBefore = max(s.expiredBefore, s.pendingExpiredBefore)
			s.exporter.emitPending(true)
		}
	}

	s.Signatures++
	s.firstUnsignedLine = 0
}

func (s *scanner) checkWitnesses() {
	for _, w := range s.cfg.Witnesses {
		switch n := s.Lines.To; {
		case s.isFromOtherLog(w):
		case n == w.LineNumber && w.Digest == (signaturePayload{s.Log, n, s.chainHash}).digest():
			s.Witnessed = max(s.Witnessed, n)
		case n == w.LineNumber, n == w.lastRequiredLine() && s.firstUnsignedLine > 0:
			s.witnessConflict = Rewritten
			s.addFinding(Rewritten, n)
		}
	}
}
