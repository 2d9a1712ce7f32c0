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

// A log is proven if it has no findings, is signed throughout and agrees with a witness, which is
// an outside record of how far it got. An attacker deletes part of the log together with the node's
// two witnesses, the checkpoint file and the key server's mark. The log is then not proven, and the
// witnesses that an auditor saved earlier reveal what happened.
func TestWithoutLocalWitnesses(t *testing.T) {
	s := newFakeNode(t)
	s.writeThreeEntrySegment()
	s.writeThreeEntrySegment()
	auditorConfig := s.verifyConfig()
	removeWithLocalWitnesses := func(path string) {
		s.keyServerWitness.Store(&Witness{})
		mustSucceed(os.Remove(s.cfg.CheckpointFile))
		mustSucceed(os.RemoveAll(path))
	}

	removeWithLocalWitnesses(s.segmentPath(2))
	if must(Verify(s.verifyConfig())).IsProven() {
		t.Error("a log without a witness is proven")
	}

	s.writeThreeEntrySegment()
	s.assertFirstFinding(s.verifyConfig(), WitnessMissing)

	// A log that starts afresh is first shorter than what the auditor saw, and then differs from it.
	removeWithLocalWitnesses(s.cfg.Dir)
	s.writeThreeEntrySegment()
	s.assertFirstFinding(auditorConfig, EndTruncated)
	s.writeThreeEntrySegment()
	s.assertFirstFinding(auditorConfig, Rewritten)
}

// A forger without the key appends three lines to a log of ten. They stay unsigned when the node
// writes its next segment. Of the seven exported entries, only the forged one is marked as
// unsigned.
func TestRestartSignsNoForgedTail(t *testing.T) {
	s := newFakeNode(t)
	s.writeThreeEntrySegment()
	forger := writer{cfg: &s.cfg}
	must(forger.resume())
	forger.addEntries([]Entry{{Action: "forged"}})
	forger.addLine(kindStop, []byte("{}"))
	mustSucceed(forger.flush())
	forger.closeFile()
	s.writeThreeEntrySegment()
	r, all := s.exportLog()
	if r.IsProven() {
		t.Error("IsProven() = true, want false")
	}

	if !slices.Equal(r.Unsigned, []LineRange{{11, 13}}) {
		t.Errorf("Unsigned = %v, want %v", r.Unsigned, []LineRange{{11, 13}})
	}

	if len(all) != 7 {
		t.Errorf("number of entries = %v, want 7", len(all))
	}

	for _, record := range all {
		if record.Signed == (record.Entry.Action == "forged") {
			t.Errorf("record = %+v", record)
		}
	}
}

// After a key rotation, verifying the log requires both keys. A later signature by the old key is a
// finding.
func TestKeyRotation(t *testing.T) {
	s := newFakeNode(t)
	old := s.signingKey
	s.writeThreeEntrySegment()
	s.rotateSigningKey()
	s.writeThreeEntrySegment()
	s.assertProvenAndExport()
	c := s.verifyConfig()
	c.TrustedKeys = s.trustedKeys[1:] // only the new key
	s.assertFirstFinding(c, UntrustedSignature)
	c.TrustedKeys = s.trustedKeys[:1] // only the old key
	if _, err := Verify(c); err == nil {
		t.Error("Verify accepted the checkpoint of an unknown key")
	}

	s.signingKey = old
	s.writeThreeEntrySegment()
	s.assertFirstFinding(s.verifyConfig(), RetiredKey)
}

func FuzzSegment(f *testing.F) {
	key := must(sm2sig.Generate(nil))
	w := writer{cfg: &Config{SigningKey: key}}
	w.addLine(
		kindSegment,
		mustMarshal(segmentHeader{Segment: 1, Time: 1800000000, Keys: []wrappedKey{{key.Public().ID(), []byte{4}}}}),
	)
	w.addLine(kindEntries, []byte("1 AAAA"))
	w.addLine(kindExpire, mustMarshal(expiryNotice{Before: 2}))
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

// Verify reports a different node's checkpoint, even if it has a trusted key and is old enough to
// have expired. The checkpoint's line number is before, within or after the log.
func TestCheckpointOfAnotherNode(t *testing.T) {
	s := newFakeNode(t)
	s.cfg.SigningKey = s.signingKey
	mustSucceed(os.Mkdir(s.cfg.Dir, 0o700))

	// Write a log that starts at line 11, because its first segment has expired.
	w := writer{cfg: &s.cfg, lastLine: 10}
	mustSucceed(w.beginSegment(segmentHeader{Segment: 2, Start: true}))
	w.addLine(kindExpire, mustMarshal(expiryNotice{Before: 2}))
	mustSucceed(w.flush())
	mustSucceed(errors.Join(os.WriteFile(s.cfg.CheckpointFile, must(w.sign()), 0o600), w.flush()))
	w.closeFile()
	s.elapsedDays.Store(200)
	s.assertProvenAndExport()
	for _, name := range []string{s.cfg.LogName, ""} {
		for _, number := range []uint64{5, 12, 99} {
			payload := mustMarshal(signaturePayload{"310000/b", number, w.chainHash})
			other := must(ParseCheckpoint(must(signatureFormat.Sign(payload, s.signingKey))))
			other.fetchedAt = w.header.Time
			c := s.verifyConfig()
			c.LogName = name
			c.Witnesses = append(c.Witnesses, other)
			r := must(Verify(c))
			want := []Finding{{Code: OtherCheckpoint, Segment: 2, Line: number}}
			if !slices.Equal(r.Findings, want) || r.ExpiredCheckpoints > 0 {
				t.Errorf("Verify(log %q) = %+v, want %v", name, r, want)
			}
		}
	}
}

// An auditor keeps a checkpoint, a signed statement of the log's last line. An administrator with
// the audit key deletes the log, and starts a backdated one after that line, claiming that
// everything earlier expired. Verify reports a truncated start, unless the auditor's own date shows
// that the checkpoint is 180 days old, the retention period. Even then, a log that starts at
// segment 1 cannot have had earlier segments.
func TestLogBeginsAboveTheCheckpoint(t *testing.T) {
	for _, firstSegment := range []uint64{1, 7} {
		s := newFakeNode(t)
		s.writeThreeEntrySegment()
		file := s.cfg.CheckpointFile + ".kept"
		mustSucceed(os.WriteFile(file, must(AddFetchTime(must(os.ReadFile(s.cfg.CheckpointFile)), s.cfg.Now())), 0o600))
		dated := must(ReadCheckpoint(file))
		undated := must(ReadCheckpoint(s.cfg.CheckpointFile))

		mustSucceed(errors.Join(os.RemoveAll(s.cfg.Dir), os.Mkdir(s.cfg.Dir, 0o700)))
		cfg := s.cfg
		cfg.SigningKey = sm2sig.NewRemote(s.signingKey.Public(), s)
		cfg.Now = func() trust.Time { return s.cfg.Now().Add(-2 * MinRetention) }
		w := writer{cfg: &cfg, lastLine: dated.LineNumber + 1}
		mustSucceed(w.beginSegment(segmentHeader{Segment: firstSegment, Start: true}))
		w.addLine(kindExpire, mustMarshal(expiryNotice{Before: firstSegment}))
		mustSucceed(w.flush())
		mustSucceed(errors.Join(os.WriteFile(s.cfg.CheckpointFile, must(w.sign()), 0o600), w.flush()))
		w.closeFile()

		configWithWitness := func(kept Witness) VerifyConfig {
			c := s.verifyConfig()
			c.Witnesses = append(c.Witnesses, kept)
			return c
		}

		s.elapsedDays.Store(179)
		s.assertFirstFinding(configWithWitness(dated), StartTruncated)
		s.elapsedDays.Store(180)
		s.assertFirstFinding(configWithWitness(undated), StartTruncated)
		r := must(Verify(configWithWitness(dated)))
		if r.IsProven() != (firstSegment > 1) || r.ExpiredCheckpoints != 1 {
			t.Errorf("from segment %d, after 180 days: got %+v, want an expired checkpoint, and a finding only for segment 1",
				firstSegment, r)
		}
	}
}
