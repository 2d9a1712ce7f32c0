package auditlog

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func TestWithoutLocalWitnesses(t *testing.T) {
	s := newSite(t)
	s.run()
	s.run()
	auditor := s.check()
	forget := func(path string) {
		s.mark.Store(&Witness{})
		check(os.Remove(s.cfg.CheckpointFile))
		check(os.RemoveAll(path))
	}

	forget(s.path(2))
	if must(Verify(s.check())).IsProven() {
		t.Error("a log without a witness is proven")
	}

	s.run()
	s.want(s.check(), WitnessMissing)
	forget(s.cfg.Dir)
	s.run()
	s.want(auditor, EndTruncated)
	s.run()
	s.want(auditor, Rewritten)
}

func TestRestartSignsNoForgedTail(t *testing.T) {
	s := newSite(t)
	s.run()
	forger := writer{cfg: &s.cfg}
	must(forger.resume())
	forger.addEntries([]Entry{{Action: "forged"}})
	forger.addLine(kindStop, []byte("{}"))
	check(forger.flush())
	forger.closeFile()
	s.run()
	r, all := s.export()
	if r.IsProven() || !slices.Equal(r.Unsigned, []LineRange{{11, 13}}) || len(all) != 7 {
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
	c.TrustedKeys = s.trusted[1:]
	s.want(c, UntrustedSignature)
	c.TrustedKeys = s.trusted[:1]
	if _, err := Verify(c); err == nil {
		t.Error("Verify accepted the checkpoint of an unknown key")
	}

	s.key = old
	s.run()
	s.want(s.check(), RetiredKey)
}

func FuzzSegment(f *testing.F) {
	key := must(sm2sig.Generate(nil))
	w := writer{cfg: &Config{SigningKey: key}}
	w.addLine(
		kindSegment,
		mustMarshal(segmentHeader{Segment: 1, Time: 1800000000, Keys: []wrappedKey{{key.Public().ID(), []byte{4}}}}),
	)
	w.addLine(kindEntries, []byte("1 AAAA"))
	w.addLine(kindExpire, mustMarshal(expiryNotice{2}))
	must(w.sign())
	f.Add(w.pendingLines)
	f.Fuzz(func(t *testing.T, data []byte) {
		s := scanner{
			cfg:      VerifyConfig{TrustedKeys: []*sm2sig.PublicKey{key.Public()}},
			segment:  1,
			exporter: &exporter{readerKeys: []*sm2sig.PrivateKey{key}},
		}
		for text := range bytes.Lines(data) {
			if l, ok := parseLine(text); ok && !bytes.Equal(l.appendTo(nil), text) {
				t.Errorf("parseLine accepts a second encoding: %q", text)
			}

			s.processLine(text)
			s.completeLineBytes += int64(len(text))
		}
	})
}

// The checkpoint has a trusted key and is old enough to have expired. Its line is before, within or
// after the log.
func TestCheckpointOfAnotherNode(t *testing.T) {
	s := newSite(t)
	s.cfg.SigningKey = s.key
	check(os.Mkdir(s.cfg.Dir, 0o700))
	w := writer{cfg: &s.cfg, lastLine: 10}
	check(w.beginSegment(segmentHeader{Segment: 2, Start: true}))
	w.addLine(kindExpire, mustMarshal(expiryNotice{2}))
	check(w.flush())
	check(errors.Join(os.WriteFile(s.cfg.CheckpointFile, must(w.sign()), 0o600), w.flush()))
	w.closeFile()
	s.days.Store(200)
	s.wantProven()
	for _, name := range []string{s.cfg.LogName, ""} {
		for _, number := range []uint64{5, 12, 99} {
			other := must(
				ParseCheckpoint(
					must(signatureFormat.Sign(mustMarshal(signaturePayload{"310000/b", number, w.chainHash}), s.key)),
				),
			)
			other.fetchedAt = w.header.Time
			c := s.check()
			c.LogName = name
			c.Witnesses = append(c.Witnesses, other)
			r := must(Verify(c))
			want := []Finding{{OtherCheckpoint, 2, number}}
			if !slices.Equal(r.Findings, want) || r.ExpiredCheckpoints > 0 {
				t.Errorf("Verify(log %q) = %+v, want %v", name, r, want)
			}
		}
	}
}

// An administrator with the audit key empties the log, and starts one above the auditor's
// checkpoint, with a false date.
func TestLogBeginsAboveTheCheckpoint(t *testing.T) {
	for _, first := range []uint64{1, 7} {
		s := newSite(t)
		s.run()
		file := s.cfg.CheckpointFile + ".kept"
		check(os.WriteFile(file, must(AddFetchTime(must(os.ReadFile(s.cfg.CheckpointFile)), s.cfg.Now())), 0o600))
		dated := must(ReadCheckpoint(file))
		undated := must(ReadCheckpoint(s.cfg.CheckpointFile))

		check(errors.Join(os.RemoveAll(s.cfg.Dir), os.Mkdir(s.cfg.Dir, 0o700)))
		cfg := s.cfg
		cfg.SigningKey = sm2sig.NewRemote(s.key.Public(), s)
		cfg.Now = func() trust.Time { return s.cfg.Now().Add(-2 * MinRetention) }
		w := writer{cfg: &cfg, lastLine: dated.LineNumber + 1}
		check(w.beginSegment(segmentHeader{Segment: first, Start: true}))
		w.addLine(kindExpire, mustMarshal(expiryNotice{first}))
		check(w.flush())
		check(errors.Join(os.WriteFile(s.cfg.CheckpointFile, must(w.sign()), 0o600), w.flush()))
		w.closeFile()

		with := func(kept Witness) VerifyConfig {
			c := s.check()
			c.Witnesses = append(c.Witnesses, kept)
			return c
		}

		s.days.Store(179)
		s.want(with(dated), StartTruncated)
		s.days.Store(180)
		s.want(with(undated), StartTruncated)
		if r := must(Verify(with(dated))); r.IsProven() != (first > 1) || r.ExpiredCheckpoints != 1 {
			t.Errorf("from segment %d, after 180 days: got %+v, want an expired checkpoint, and a finding only for segment 1",
				first, r)
		}
	}
}
