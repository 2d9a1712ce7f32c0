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

// A Check names a log and what its auditor trusts.
type Check struct {
	Dir       string
	Log       string              // the expected name; if empty, the witnesses bind it
	Keys      []*sm2sig.PublicKey // oldest first
	Witnesses []Witness           // obtained before the directory is read or copied
	Now       trust.Time          // for the retention period
}

// Verify checks a log, which may be in use. Tampering is a result: see Report.Err. An error means
// that the files are unreadable or that no trusted key signed a checkpoint.
func Verify(c Check) (*Report, error) { return verify(c, nil) }

func verify(c Check, out *exporter) (*Report, error) {
	if len(c.Keys) == 0 {
		return nil, errors.New("verifying an audit log needs a trusted key")
	}

	for _, w := range c.Witnesses {
		if w.checkpoint != nil && signer(w.checkpoint, c.Keys) < 0 {
			return nil, trust.Refuse(trust.RefusalCode(UntrustedSignature), "no trusted key signed the checkpoint")
		}
	}

	numbers, err := segments(c.Dir)
	if err != nil {
		return nil, err
	}

	s := &scanner{check: c, out: out}
	if err := s.scan(numbers); err != nil {
		return nil, err
	}

	if len(numbers) > 0 && numbers[0] > 1 {
		if s.expired < numbers[0] {
			s.Findings = append(s.Findings, Finding{SegmentRemoved, numbers[0] - 1, s.Lines.From})
		} else if s.Since.Add(MinKeep) > c.Now {
			s.Findings = append(s.Findings, Finding{ExpiredEarly, numbers[0] - 1, s.Lines.From})
		}
	}

	s.checkStart(numbers)
	for _, w := range c.Witnesses {
		if s.foreign(w) {
			s.Findings = append(s.Findings, Finding{OtherCheckpoint, s.segment, w.Number})
		}
	}

	return &s.Report, nil
}

// foreign reports whether an auditor gave the checkpoint of another log. It has its own finding,
// and says nothing about these lines.
func (s *scanner) foreign(w Witness) bool {
	return s.check.Keys != nil && w.checkpoint != nil && s.Log != "" && w.log != s.Log
}

// checkStart accounts for the lines before the first one. Each witness of such a line has expired
// by its auditor's date, or is a finding.
func (s *scanner) checkStart(numbers []uint64) {
	if len(numbers) == 0 || (len(s.Findings) > 0 && s.Findings[0].Segment <= numbers[0]) {
		return
	}

	missing := numbers[0] == 1 && s.Lines.From > 1
	for _, w := range s.check.Witnesses {
		switch {
		case w.Number == 0 || w.Number >= s.Lines.From || s.foreign(w):
		case !w.fetched.IsZero() && w.fetched.Add(MinKeep) <= s.check.Now:
			s.Expired++
		default:
			missing = true
		}
	}

	if missing {
		s.Findings = append(s.Findings, Finding{StartTruncated, numbers[0], s.Lines.From})
	}
}

// A scanner follows the chain. After a finding it continues from the values that the files state,
// so one fault hides no later segment.
type scanner struct {
	Report
	check Check     // without Keys, signatures are not checked
	out   *exporter // may be nil

	segment      uint64
	chain        trust.Digest // of line Lines.To
	unsigned     uint64       // the first line since the last signature, or 0
	key          int          // index of the newest key that has signed
	stopped      bool         // only signatures have followed a stop line
	expiring     uint64       // an expiry that awaits its signature
	expired      uint64
	whole        int64 // bytes of the last segment before an interrupted write
	contradicted Code  // how the log contradicts a witness, if it does
}

func (s *scanner) scan(numbers []uint64) error {
	s.Log = s.check.Log
	for i, n := range numbers {
		s.segment = n
		if i > 0 && n != numbers[i-1]+1 {
			s.find(SegmentRemoved, s.Lines.To+1)
		}

		if err := s.scanFile(i == len(numbers)-1); err != nil {
			return err
		}

		s.Segments++
	}

	s.endProcess()
	for _, w := range s.check.Witnesses {
		if w.last() > s.Lines.To && !s.foreign(w) {
			s.contradicted = EndTruncated
			s.Findings = append(s.Findings, Finding{EndTruncated, s.segment, s.Lines.To + 1})
			break
		}
	}

	return s.out.failure()
}

func (s *scanner) scanFile(last bool) error {
	f, err := os.Open(filepath.Join(s.check.Dir, segmentName(s.segment)))
	if err != nil {
		return err
	}
	defer f.Close()

	r := bufio.NewReaderSize(f, maxLine)
	for s.whole = 0; s.out.failure() == nil; {
		text, err := r.ReadSlice('\n')
		if err != nil && err != io.EOF && err != bufio.ErrBufferFull {
			return err
		}

		// A power failure leaves part of a line, or zeros in place of some blocks.
		if last && (err == io.EOF || bytes.IndexByte(text, 0) >= 0) {
			var rest int64
			if err != io.EOF {
				if rest, err = io.Copy(io.Discard, r); err != nil {
					return err
				}
			}

			s.Torn = uint64(len(text)) + uint64(rest)
			break
		}

		if len(text) == 0 {
			if s.whole == 0 {
				s.find(SegmentRemoved, s.Lines.To+1)
			}

			break
		}

		s.take(text)
		s.whole += int64(len(text))
	}

	return nil
}

// find records the first finding of a segment. Later ones mostly follow from it.
func (s *scanner) find(code Code, number uint64) {
	s.out.release(false)
	s.expiring = 0
	if n := len(s.Findings); n == 0 || s.Findings[n-1].Segment != s.segment {
		s.Findings = append(s.Findings, Finding{code, s.segment, number})
	} else if f := &s.Findings[n-1]; code == LinesReordered && f.Code == LineRemoved && f.Line == number {
		f.Code = LinesReordered // the missing line has turned up
	}
}

func (s *scanner) take(text []byte) {
	l, ok := parseLine(text)
	if !ok {
		if bytes.HasSuffix(text, []byte("\n")) || len(text) == maxLine {
			s.find(LineChanged, s.Lines.To+1)
		} else {
			s.find(EndTruncated, s.Lines.To+1)
		}

		return
	}

	if l.kind == kindSegment && s.whole == 0 {
		s.takeHeader(&l)
	}

	intact := s.follows(&l)
	switch l.kind {
	case kindSegment, kindStop:
	case kindSignature:
		s.takeSignature(&l)
	case kindEntries:
		count, block := parseEntries(l.body)
		intact = intact && count > 0
		s.Entries += uint64(count)
		s.out.take(l.number, count, block)
	case kindExpire:
		var e expiry
		intact = intact && strictjson.Unmarshal(l.body, &e) == nil
		s.expiring = e.Before
	default:
		intact = false
	}

	if !intact || (l.kind == kindSegment) != (s.whole == 0) {
		s.find(LineChanged, l.number)
	}

	if l.kind != kindSignature {
		s.unsigned = cmp.Or(s.unsigned, l.number)
		s.stopped = l.kind == kindStop
	}

	s.Lines = Span{cmp.Or(s.Lines.From, l.number), l.number}
	s.chain = l.chain
	s.consultWitnesses()
}

// follows reports whether l is the next link of the chain.
func (s *scanner) follows(l *line) bool {
	next := *l
	next.number = s.Lines.To + 1
	switch linked := next.link(s.chain) == l.chain; {
	case linked && l.number == next.number:
		return true
	case linked, l.number == next.number:
		s.find(LineChanged, next.number)
	case l.number > next.number:
		s.find(LineRemoved, next.number)
	default:
		s.find(LinesReordered, l.number)
	}

	return false
}

func (s *scanner) takeHeader(l *line) {
	var h header
	if strictjson.Unmarshal(l.body, &h) != nil || l.link(h.Previous) != l.chain {
		s.find(LineChanged, l.number)
		return
	}

	s.Log = cmp.Or(s.Log, h.Log)
	switch {
	case h.Log != s.Log:
		s.find(OtherLog, l.number)
	case h.Segment != s.segment:
		s.find(LinesReordered, l.number)
	case explanations[h.Found] != "" && s.check.Keys != nil: // a node reports it only once
		s.find(h.Found, s.Lines.To+1)
	case h.Start && s.Segments > 0 && (!s.stopped || h.Discarded > 0):
		s.Crashes = append(s.Crashes, Crash{l.number, h.Time, h.Discarded})
	}

	if h.Start {
		s.endProcess()
	}

	if s.Segments == 0 { // its predecessors may have expired
		s.Since = h.Time
		s.Lines.To = l.number - 1
		s.chain = h.Previous
	}

	s.out.begin(&h)
}

// endProcess keeps the signatures of the next process from covering the lines that this one left
// unsigned.
func (s *scanner) endProcess() {
	if s.unsigned > 0 {
		s.Unsigned = append(s.Unsigned, Span{s.unsigned, s.Lines.To})
	}

	s.unsigned = 0
	s.expiring = 0
	s.out.release(false)
}

func (s *scanner) takeSignature(l *line) {
	if w, err := ParseCheckpoint(l.body); err != nil || w.Digest != (statement{s.Log, s.Lines.To, s.chain}).digest() {
		s.find(LineChanged, cmp.Or(s.unsigned, l.number))
	} else if s.check.Keys != nil {
		switch key := signer(w.checkpoint, s.check.Keys); {
		case key < 0:
			s.find(UntrustedSignature, l.number)
		case key < s.key:
			s.find(RetiredKey, l.number)
		default:
			s.key = key
			s.expired = max(s.expired, s.expiring)
			s.out.release(true)
		}
	}

	s.Signatures++
	s.unsigned = 0
}

func (s *scanner) consultWitnesses() {
	for _, w := range s.check.Witnesses {
		switch n := s.Lines.To; {
		case s.foreign(w):
		case n == w.Number && w.Digest == (statement{s.Log, n, s.chain}).digest():
			s.Witnessed = max(s.Witnessed, n)
		case n == w.Number, n == w.last() && s.unsigned > 0:
			s.contradicted = Rewritten
			s.find(Rewritten, n)
		}
	}
}
