package auditlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func TestTamperingIsNamed(t *testing.T) {
	edit := func(n uint64, f func([]string) []string) func(*site) { return func(s *site) { s.edit(n, f) } }
	drop := func(n uint64, from, to int) func(*site) {
		return edit(n, func(l []string) []string { return slices.Delete(l, from, to) })
	}
	remove := func(n uint64) func(*site) { return func(s *site) { check(os.Remove(s.path(n))) } }
	for name, c := range map[string]struct {
		do   func(*site)
		want Code
	}{
		"entry out":             {drop(2, 2, 3), LineRemoved},
		"seal out":              {drop(2, 3, 4), LineRemoved},
		"header out":            {drop(1, 0, 1), LineRemoved},
		"end of a segment out":  {drop(2, 6, 10), LineRemoved},
		"changed":               {edit(2, func(l []string) []string { l[2] = strings.Replace(l[2], "entries 1 ", "entries 1 AAAA", 1); return l }), LineChanged},
		"changed and rechained": {edit(3, func(l []string) []string { l[2] = l[4]; return rechain(l) }), LineChanged},
		"swapped":               {edit(2, func(l []string) []string { l[2], l[6] = l[6], l[2]; return l }), LinesReordered},
		"repeated":              {edit(2, func(l []string) []string { return slices.Insert(l, 2, l[2]) }), LinesReordered},
		"seals replaced":        {edit(3, func(l []string) []string { return rechain(append(l[:2:2], slices.Repeat(l[2:3], 9)...)) }), Rewritten},
		"first segment":         {remove(1), SegmentRemoved},
		"middle segment":        {remove(2), SegmentRemoved},
		"emptied segment":       {drop(2, 0, 10), SegmentRemoved},
		"last segment":          {remove(3), EndCutOff},
		"last line":             {drop(3, 9, 10), EndCutOff},
		"cut at a seal":         {drop(3, 4, 10), EndCutOff},
		"cut and checkpoint rolled back": {func(s *site) {
			s.edit(3, func(l []string) []string {
				old, _ := parseLine([]byte(l[3]))
				check(os.WriteFile(s.cfg.Checkpoint, old.body, 0o600))
				return l[:4]
			})
		}, EndCutOff},
		"cut within a line":    {edit(3, func(l []string) []string { return append(l[:4], l[4][:90]) }), EndCutOff},
		"cut without a holder": {func(s *site) { remove(3)(s); s.mark.Store(&Witness{}) }, EndCutOff},
		"everything":           {func(s *site) { check(os.RemoveAll(filepath.Dir(s.cfg.Dir))) }, EndCutOff},
		"another node's":       {func(s *site) { s.cfg.Name = "310000/b" }, OtherLog},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			for range 3 {
				s.run()
			}
			s.wantProven()
			c.do(s)
			s.want(s.check(), c.want)
			if s.rotate(); !s.run().Tampered && c.want == EndCutOff {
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
	text, c := must(os.ReadFile(s.path(1))), s.check()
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

func TestWithoutLocalWitnesses(t *testing.T) {
	s := newSite(t)
	s.run()
	s.run()
	auditor := s.check()
	forget := func(path string) {
		s.mark.Store(&Witness{})
		check(os.Remove(s.cfg.Checkpoint))
		check(os.RemoveAll(path))
	}
	if forget(s.path(2)); must(Verify(s.check())).Proven() {
		t.Error("a log without a witness is proven")
	}
	s.run()
	s.want(s.check(), WitnessMissing)
	forget(s.cfg.Dir)
	s.run()
	s.want(auditor, EndCutOff)
	s.run()
	s.want(auditor, Rewritten)
}

// The process dies during each write of its second segment.
func TestCrashIsNotTampering(t *testing.T) {
	for written := range 10 {
		for _, rest := range []string{"", "12 ab", "1\x00\x00\nab\n"} {
			s := newSite(t)
			s.run()
			earlier, mark := must(os.ReadFile(s.cfg.Checkpoint)), *s.mark.Load()
			s.run()
			s.edit(2, func(lines []string) []string {
				for _, text := range lines[:written+1] { // the holder has marked the seal that is being written
					if l, _ := parseLine([]byte(text)); l.kind == kindSeal {
						mark = must(ParseCheckpoint(l.body))
					}
				}
				return append(lines[:written], rest)
			})
			s.mark.Store(&Witness{Number: mark.Number, Digest: mark.Digest})
			check(os.WriteFile(s.cfg.Checkpoint, earlier, 0o600))
			before, state := must(Verify(s.check())), s.run()
			after, crashed := must(Verify(s.check())), rest != "" || written > 0 && written < 9
			if before.Err() != nil || state.Tampered || after.Err() != nil || len(after.Unsigned) != written%2 || crashed != (after.Crashes != nil) {
				t.Errorf("%d lines and %q: %+v, after the restart %+v", written, rest, before, after)
			}
		}
	}
}

func TestRestartSignsNoForgedTail(t *testing.T) {
	s := newSite(t)
	s.run()
	forger := writer{cfg: &s.cfg}
	must(forger.resume())
	forger.addEntries([]Entry{{Action: "forged"}})
	forger.add(kindStop, []byte("{}"))
	check(forger.write())
	forger.closeFile()
	s.run()
	r, all := s.export()
	if r.Proven() || !slices.Equal(r.Unsigned, []Span{{11, 13}}) || len(all) != 7 {
		t.Errorf("report = %+v, want lines 11 to 13 unsigned", r)
	}
	for _, record := range all {
		if record.Signed == (record.Entry.Action == "forged") {
			t.Errorf("record = %+v", record)
		}
	}
}

func TestKeyRotation(t *testing.T) {
	s := newSite(t)
	old := s.key
	s.run()
	s.rotate()
	s.run()
	s.wantProven()
	c := s.check()
	c.Keys = s.trusted[1:]
	s.want(c, UntrustedSeal)
	c.Keys = s.trusted[:1]
	if _, err := Verify(c); err == nil {
		t.Error("Verify accepted the checkpoint of an unknown key")
	}
	s.key = old
	s.run()
	s.want(s.check(), RetiredKey)
}

func FuzzSegment(f *testing.F) {
	key := must(sm2sig.Generate(nil))
	w := writer{cfg: &Config{Key: key}}
	w.add(kindSegment, encode(header{Segment: 1, Time: 1800000000, Keys: []wrappedKey{{key.Public().ID(), []byte{4}}}}))
	w.add(kindEntries, []byte("1 AAAA"))
	w.add(kindExpire, encode(expiry{2}))
	must(w.seal())
	f.Add(w.pending)
	f.Fuzz(func(t *testing.T, data []byte) {
		s := scanner{check: Check{Keys: []*sm2sig.PublicKey{key.Public()}}, segment: 1, out: &exporter{readers: []*sm2sig.PrivateKey{key}}}
		for text := range bytes.Lines(data) {
			if l, ok := parseLine(text); ok && !bytes.Equal(l.appendTo(nil), text) {
				t.Errorf("parseLine accepts a second encoding: %q", text)
			}
			s.take(text)
			s.whole += int64(len(text))
		}
	})
}

// The checkpoint has a trusted key and is old enough to have expired. Its line is before, within or after the log.
func TestCheckpointOfAnotherNode(t *testing.T) {
	s := newSite(t)
	s.cfg.Key = s.key
	check(os.Mkdir(s.cfg.Dir, 0o700))
	w := writer{cfg: &s.cfg, number: 10}
	check(w.begin(header{Segment: 2, Start: true}))
	w.add(kindExpire, encode(expiry{2}))
	check(w.write())
	check(errors.Join(os.WriteFile(s.cfg.Checkpoint, must(w.seal()), 0o600), w.write()))
	w.closeFile()
	s.days.Store(200)
	s.wantProven()
	for _, name := range []string{s.cfg.Name, ""} {
		for _, number := range []uint64{5, 12, 99} {
			other := must(ParseCheckpoint(must(sealFormat.Sign(encode(seal{"310000/b", number, w.chain}), s.key))))
			other.fetched = w.header.Time
			c := s.check()
			c.Log, c.Witnesses = name, append(c.Witnesses, other)
			if r, want := must(Verify(c)), []Finding{{OtherCheckpoint, 2, number}}; !slices.Equal(r.Findings, want) || r.Expired > 0 {
				t.Errorf("Verify(log %q) = %+v, want %v", name, r, want)
			}
		}
	}
}

// An administrator with the audit key empties the log, and starts one above the auditor's checkpoint, with a false date.
func TestLogBeginsAboveTheCheckpoint(t *testing.T) {
	for _, first := range []uint64{1, 7} {
		s := newSite(t)
		s.run()
		file := s.cfg.Checkpoint + ".kept"
		check(os.WriteFile(file, must(Date(must(os.ReadFile(s.cfg.Checkpoint)), s.cfg.Now())), 0o600))
		dated, undated := must(ReadCheckpoint(file)), must(ReadCheckpoint(s.cfg.Checkpoint))

		check(errors.Join(os.RemoveAll(s.cfg.Dir), os.Mkdir(s.cfg.Dir, 0o700)))
		cfg := s.cfg
		cfg.Key, cfg.Now = sm2sig.Held(s.key.Public(), s), func() trust.Time { return s.cfg.Now().Add(-2 * MinKeep) }
		w := writer{cfg: &cfg, number: dated.Number + 1}
		check(w.begin(header{Segment: first, Start: true}))
		w.add(kindExpire, encode(expiry{first}))
		check(w.write())
		check(errors.Join(os.WriteFile(s.cfg.Checkpoint, must(w.seal()), 0o600), w.write()))
		w.closeFile()

		with := func(kept Witness) Check {
			c := s.check()
			c.Witnesses = append(c.Witnesses, kept)
			return c
		}
		s.days.Store(179)
		s.want(with(dated), StartCutOff)
		s.days.Store(180)
		s.want(with(undated), StartCutOff)
		if r := must(Verify(with(dated))); r.Proven() != (first > 1) || r.Expired != 1 {
			t.Errorf("from segment %d, after 180 days: got %+v, want an expired checkpoint, and a finding only for segment 1", first, r)
		}
	}
}
