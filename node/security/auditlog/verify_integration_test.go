//go:build integration

package auditlog

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each kind of tampering with a log of three segments gets its own finding, which survives
// restarts. A segment has ten lines: a header, three entries and a stop line, each followed by a
// signature. deleteLines takes the number of a segment and a half-open range of its lines, counted
// from 0. Writing a further segment restarts the log.
func TestTamperingIsNamed(t *testing.T) {
	editSegment := func(n uint64, f func([]string) []string) func(*fakeNode) {
		return func(s *fakeNode) { s.editSegmentLines(n, f) }
	}
	deleteLines := func(n uint64, from, to int) func(*fakeNode) {
		return editSegment(n, func(l []string) []string { return slices.Delete(l, from, to) })
	}

	removeSegment := func(n uint64) func(*fakeNode) {
		return func(s *fakeNode) { mustSucceed(os.Remove(s.segmentPath(n))) }
	}
	for name, c := range map[string]struct {
		tamper func(*fakeNode)
		want   FindingCode
	}{
		"entry out":            {deleteLines(2, 2, 3), LineRemoved},
		"signature out":        {deleteLines(2, 3, 4), LineRemoved},
		"header out":           {deleteLines(1, 0, 1), LineRemoved},
		"end of a segment out": {deleteLines(2, 6, 10), LineRemoved},
		"changed": {editSegment(2, func(l []string) []string {
			l[2] = strings.Replace(l[2], "entries 1 ", "entries 1 AAAA", 1)
			return l
		}), LineChanged},
		"changed and rechained": {editSegment(3, func(l []string) []string {
			l[2] = l[4]
			return repairHashChain(l)
		}), LineChanged},
		"swapped": {editSegment(2, func(l []string) []string {
			l[2], l[6] = l[6], l[2]
			return l
		}), LinesReordered},
		"repeated": {
			editSegment(2, func(l []string) []string { return slices.Insert(l, 2, l[2]) }),
			LinesReordered,
		},
		"signatures replaced": {
			editSegment(3, func(l []string) []string {
				return repairHashChain(append(l[:2:2], slices.Repeat(l[2:3], 9)...))
			}),
			Rewritten,
		},
		"first segment":      {removeSegment(1), SegmentRemoved},
		"middle segment":     {removeSegment(2), SegmentRemoved},
		"emptied segment":    {deleteLines(2, 0, 10), SegmentRemoved},
		"last segment":       {removeSegment(3), EndTruncated},
		"last line":          {deleteLines(3, 9, 10), EndTruncated},
		"cut at a signature": {deleteLines(3, 4, 10), EndTruncated},
		"cut and checkpoint rolled back": {func(s *fakeNode) {
			s.editSegmentLines(3, func(l []string) []string {
				old, _ := parseLine([]byte(l[3]))
				mustSucceed(os.WriteFile(s.cfg.CheckpointFile, old.body, 0o600))
				return l[:4]
			})
		}, EndTruncated},
		"cut within a line": {
			editSegment(3, func(l []string) []string { return append(l[:4], l[4][:90]) }),
			EndTruncated,
		},
		"cut without a key server": {func(s *fakeNode) {
			removeSegment(3)(s)
			s.keyServerWitness.Store(&Witness{})
		}, EndTruncated},
		"everything":     {func(s *fakeNode) { mustSucceed(os.RemoveAll(filepath.Dir(s.cfg.Dir))) }, EndTruncated},
		"another node's": {func(s *fakeNode) { s.cfg.LogName = "310000/b" }, OtherLog},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFakeNode(t)
			for range 3 {
				s.writeThreeEntrySegment()
			}

			s.assertProvenAndExport()
			c.tamper(s)
			s.assertFirstFinding(s.verifyConfig(), c.want)
			s.rotateSigningKey()
			if !s.writeThreeEntrySegment().Tampered && c.want == EndTruncated {
				t.Error("the restart did not report the cut")
			}

			s.writeThreeEntrySegment()
			s.assertFirstFinding(s.verifyConfig(), c.want)
		})
	}
}

func TestVerifyDetectsAChangeToAnyByte(t *testing.T) {
	s := newFakeNode(t)
	s.openLog().Close()
	text := must(os.ReadFile(s.segmentPath(1)))
	c := s.verifyConfig()
	f := must(os.OpenFile(s.segmentPath(1), os.O_WRONLY, 0))
	defer f.Close()

	for i, b := range text {
		must(f.WriteAt([]byte{b ^ 1<<(i%8)}, int64(i)))
		if must(Verify(c)).Err() == nil {
			t.Errorf("changing byte %d went unnoticed", i)
		}

		must(f.WriteAt([]byte{b}, int64(i)))
	}
}

// The process dies after writing 0 to 9 of the ten lines of its second segment, and may leave a
// partial line. Every second line is a signature, and the ninth line records a clean stop. Verify
// finds no tampering before or after a restart. It reports only the crash, and the last line as
// unsigned if its signature was not written.
func TestCrashIsNotTampering(t *testing.T) {
	for written := range 10 {
		for _, rest := range []string{"", "12 ab", "1\x00\x00\nab\n"} {
			s := newFakeNode(t)
			s.writeThreeEntrySegment()
			earlier := must(os.ReadFile(s.cfg.CheckpointFile))
			mark := *s.keyServerWitness.Load()
			s.writeThreeEntrySegment()
			s.editSegmentLines(2, func(lines []string) []string {
				// the key server has marked the signature that is being written
				for _, text := range lines[:written+1] {
					if l, _ := parseLine([]byte(text)); l.kind == kindSignature {
						mark = must(ParseCheckpoint(l.body))
					}
				}

				return append(lines[:written], rest)
			})

			s.keyServerWitness.Store(&Witness{LineNumber: mark.LineNumber, Digest: mark.Digest})
			mustSucceed(os.WriteFile(s.cfg.CheckpointFile, earlier, 0o600))
			before := must(Verify(s.verifyConfig()))
			state := s.writeThreeEntrySegment()
			after := must(Verify(s.verifyConfig()))
			crashed := rest != "" || (written > 0 && written < 9)
			if before.Err() != nil {
				t.Errorf("%d lines and %q: Err() before the restart = %v, want nil", written, rest, before.Err())
			}

			if state.Tampered {
				t.Errorf("%d lines and %q: the restart reports tampering", written, rest)
			}

			if got := after.Err(); got != nil {
				t.Errorf("%d lines and %q: Err() after the restart = %v, want nil", written, rest, got)
			}

			if len(after.Unsigned) != written%2 {
				t.Errorf("%d lines and %q: number of unsigned ranges = %v, want %v",
					written, rest, len(after.Unsigned), written%2)
			}

			if crashed != (after.Crashes != nil) {
				t.Errorf("%d lines and %q: Crashes = %v, want a crash: %v", written, rest, after.Crashes, crashed)
			}
		}
	}
}
