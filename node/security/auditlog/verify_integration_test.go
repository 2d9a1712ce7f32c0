//go:build integration

package auditlog

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestTamperingIsNamed(t *testing.T) {
	edit := func(n uint64, f func([]string) []string) func(*site) { return func(s *site) { s.edit(n, f) } }
	drop := func(n uint64, from, to int) func(*site) {
		return edit(n, func(l []string) []string { return slices.Delete(l, from, to) })
	}

	remove := func(n uint64) func(*site) { return func(s *site) { check(os.Remove(s.path(n))) } }
	for name, c := range map[string]struct {
		do   func(*site)
		want FindingCode
	}{
		"entry out":            {drop(2, 2, 3), LineRemoved},
		"signature out":        {drop(2, 3, 4), LineRemoved},
		"header out":           {drop(1, 0, 1), LineRemoved},
		"end of a segment out": {drop(2, 6, 10), LineRemoved},
		"changed": {edit(2, func(l []string) []string {
			l[2] = strings.Replace(l[2], "entries 1 ", "entries 1 AAAA", 1)
			return l
		}), LineChanged},
		"changed and rechained": {edit(3, func(l []string) []string {
			l[2] = l[4]
			return rechain(l)
		}), LineChanged},
		"swapped": {edit(2, func(l []string) []string {
			l[2], l[6] = l[6], l[2]
			return l
		}), LinesReordered},
		"repeated": {
			edit(2, func(l []string) []string { return slices.Insert(l, 2, l[2]) }),
			LinesReordered,
		},
		"signatures replaced": {
			edit(3, func(l []string) []string { return rechain(append(l[:2:2], slices.Repeat(l[2:3], 9)...)) }),
			Rewritten,
		},
		"first segment":      {remove(1), SegmentRemoved},
		"middle segment":     {remove(2), SegmentRemoved},
		"emptied segment":    {drop(2, 0, 10), SegmentRemoved},
		"last segment":       {remove(3), EndTruncated},
		"last line":          {drop(3, 9, 10), EndTruncated},
		"cut at a signature": {drop(3, 4, 10), EndTruncated},
		"cut and checkpoint rolled back": {func(s *site) {
			s.edit(3, func(l []string) []string {
				old, _ := parseLine([]byte(l[3]))
				check(os.WriteFile(s.cfg.CheckpointFile, old.body, 0o600))
				return l[:4]
			})
		}, EndTruncated},
		"cut within a line": {edit(3, func(l []string) []string { return append(l[:4], l[4][:90]) }), EndTruncated},
		"cut without a key server": {func(s *site) {
			remove(3)(s)
			s.mark.Store(&Witness{})
		}, EndTruncated},
		"everything":     {func(s *site) { check(os.RemoveAll(filepath.Dir(s.cfg.Dir))) }, EndTruncated},
		"another node's": {func(s *site) { s.cfg.LogName = "310000/b" }, OtherLog},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			for range 3 {
				s.run()
			}

			s.wantProven()
			c.do(s)
			s.want(s.check(), c.want)
			s.rotate()
			if !s.run().Tampered && c.want == EndTruncated {
				t.Error("the restart did not report the cut")
			}

			s.run()
			s.want(s.check(), c.want)
		})
	}
}

func TestEveryByteCounts(t *testing.T) {
	s := newSite(t)
	s.open().Close()
	text := must(os.ReadFile(s.path(1)))
	c := s.check()
	f := must(os.OpenFile(s.path(1), os.O_WRONLY, 0))
	defer f.Close()

	for i, b := range text {
		must(f.WriteAt([]byte{b ^ 1<<(i%8)}, int64(i)))
		if must(Verify(c)).Err() == nil {
			t.Errorf("changing byte %d went unnoticed", i)
		}

		must(f.WriteAt([]byte{b}, int64(i)))
	}
}

// The process dies during each write of its second segment.
func TestCrashIsNotTampering(t *testing.T) {
	for written := range 10 {
		for _, rest := range []string{"", "12 ab", "1\x00\x00\nab\n"} {
			s := newSite(t)
			s.run()
			earlier := must(os.ReadFile(s.cfg.CheckpointFile))
			mark := *s.mark.Load()
			s.run()
			s.edit(2, func(lines []string) []string {
				// the key server has marked the signature that is being written
				for _, text := range lines[:written+1] {
					if l, _ := parseLine([]byte(text)); l.kind == kindSignature {
						mark = must(ParseCheckpoint(l.body))
					}
				}

				return append(lines[:written], rest)
			})

			s.mark.Store(&Witness{LineNumber: mark.LineNumber, Digest: mark.Digest})
			check(os.WriteFile(s.cfg.CheckpointFile, earlier, 0o600))
			before := must(Verify(s.check()))
			state := s.run()
			after := must(Verify(s.check()))
			crashed := rest != "" || (written > 0 && written < 9)
			if before.Err() != nil ||
				state.Tampered ||
				after.Err() != nil ||
				len(after.Unsigned) != written%2 ||
				crashed != (after.Crashes != nil) {
				t.Errorf("%d lines and %q: %+v, after the restart %+v", written, rest, before, after)
			}
		}
	}
}
