package auditlog

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

func mustSucceed(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	mustSucceed(err)
	return v
}

// A fakeNode provides a log's directory, disk, clock and key server.
type fakeNode struct {
	sm2sig.Remote
	t                     *testing.T
	cfg                   Config
	signingKey, readerKey *sm2sig.PrivateKey
	trustedKeys           []*sm2sig.PublicKey

	keyServerWitness                      atomic.Pointer[Witness]
	keyServerDown, diskFull, clockInDoubt atomic.Bool
	elapsedDays, freeBytes                atomic.Int64
}

func newFakeNode(t *testing.T) *fakeNode {
	dir := t.TempDir()
	s := &fakeNode{t: t, readerKey: must(sm2sig.Generate(nil))}
	s.keyServerWitness.Store(&Witness{})
	s.freeBytes.Store(1000)
	s.cfg = Config{
		Dir:                  filepath.Join(dir, "audit"),
		CheckpointFile:       filepath.Join(dir, "checkpoint"),
		LogName:              "310000/a",
		Retention:            MinRetention,
		AnonymousBytesPerDay: 1 << 20,
		MinFreeBytes:         100,
		ReaderKeys:           []*sm2sig.PublicKey{s.readerKey.Public()},
		Logger:               slog.New(slog.DiscardHandler),
		ClockInDoubt:         s.clockInDoubt.Load,
		FreeBytes:            func() uint64 { return uint64(s.freeBytes.Load()) },
		Now:                  func() trust.Time { return trust.Time(1800000000 + s.elapsedDays.Load()*86400) },
		syncFile: func(f *os.File) error {
			if s.diskFull.Load() {
				return errors.Join(syscall.ENOSPC, f.Truncate(must(f.Stat()).Size()-9))
			}

			return nil
		},
	}

	s.rotateSigningKey()
	return s
}

func (s *fakeNode) rotateSigningKey() {
	s.signingKey = must(sm2sig.Generate(nil))
	s.trustedKeys = append(s.trustedKeys, s.signingKey.Public())
}

func (s *fakeNode) Sign(message []byte) ([]byte, error) {
	var stated signaturePayload
	mustSucceed(strictjson.Unmarshal(message[bytes.IndexByte(message, '{'):], &stated))
	if s.keyServerDown.Load() {
		return nil, sm2sig.ErrUnavailable
	}

	old := s.keyServerWitness.Swap(&Witness{LineNumber: stated.Number, Digest: stated.digest()})
	if stated.Number <= old.LineNumber {
		s.t.Errorf("asked to sign line %d after line %d", stated.Number, old.LineNumber)
	}

	return s.signingKey.SignRaw(message)
}

func (s *fakeNode) openLog() *Log {
	cfg := s.cfg
	cfg.SigningKey = sm2sig.NewRemote(s.signingKey.Public(), s)
	cfg.HighWaterMark = *s.keyServerWitness.Load()
	l := must(Open(cfg))
	s.t.Cleanup(l.Close)
	return l
}

var changeEntry = Entry{Action: "change", Who: "示例甲", About: []string{"identifier:990000199001010017"}}

// writeThreeEntrySegment opens the log, commits three entries and closes the log. The new segment
// has ten lines: header, signature, three entries with a signature each, stop, signature.
func (s *fakeNode) writeThreeEntrySegment() State {
	l := s.openLog()
	defer l.Close()

	for range 3 {
		mustSucceed(l.Commit(changeEntry))
	}

	return l.State()
}

func (s *fakeNode) verifyConfig() VerifyConfig {
	checkpoint, _ := ReadCheckpoint(s.cfg.CheckpointFile)
	return VerifyConfig{
		Dir:         s.cfg.Dir,
		LogName:     s.cfg.LogName,
		TrustedKeys: s.trustedKeys,
		Now:         s.cfg.Now(),
		Witnesses:   []Witness{*s.keyServerWitness.Load(), checkpoint},
	}
}

func (s *fakeNode) exportLog() (r *Report, entries []*ExportedEntry) {
	r, _, err := Export(s.verifyConfig(), []*sm2sig.PrivateKey{s.readerKey}, func(r *ExportedEntry) error {
		entries = append(entries, r)
		return nil
	})

	mustSucceed(err)
	return r, entries
}

// assertProvenAndExport checks that the log is complete and fully signed, and returns its entries.
func (s *fakeNode) assertProvenAndExport() []*ExportedEntry {
	s.t.Helper()
	r, entries := s.exportLog()
	if !r.IsProven() {
		s.t.Fatalf("report = %+v, want a proven log", r)
	}

	if r.Crashes != nil {
		s.t.Fatalf("report.Crashes = %v, want nil", r.Crashes)
	}

	if slices.ContainsFunc(entries, func(r *ExportedEntry) bool { return !r.Signed }) {
		s.t.Fatalf("an exported entry is unsigned; report = %+v", r)
	}

	return entries
}

func (s *fakeNode) assertFirstFinding(c VerifyConfig, code FindingCode) {
	s.t.Helper()
	r := must(Verify(c))
	if r.IsProven() {
		s.t.Errorf("IsProven() = true, want the finding %s", code)
	}

	if r.Err() == nil || r.Findings[0].Code != code {
		s.t.Errorf("findings = %v, want %s first", r.Findings, code)
	}
}

func (s *fakeNode) segmentPath(n uint64) string { return filepath.Join(s.cfg.Dir, segmentName(n)) }

func (s *fakeNode) editSegmentLines(n uint64, f func([]string) []string) {
	lines := slices.Collect(strings.Lines(string(must(os.ReadFile(s.segmentPath(n))))))
	mustSucceed(os.WriteFile(s.segmentPath(n), []byte(strings.Join(f(lines), "")), 0o600))
}

// repairHashChain repairs numbers and chain values, which needs no key.
func repairHashChain(lines []string) []string {
	previous, _ := parseLine([]byte(lines[0]))
	for i := 1; i < len(lines); i++ {
		l, _ := parseLine([]byte(lines[i]))
		l.number = previous.number + 1
		l.chainHash = l.computeChainHash(previous.chainHash)
		lines[i] = string(l.appendTo(nil))
		previous = l
	}

	return lines
}

// advanceClock advances the clock of a synctest bubble.
func advanceClock(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// Commit waits for fsync, and concurrent commits share a write and a signature.
func TestChangesShareWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeNode(t)
		var slow atomic.Bool
		var acknowledged atomic.Int64
		disk := make(chan struct{})
		s.cfg.syncFile = func(*os.File) error {
			if slow.Load() {
				<-disk
			}

			return nil
		}

		l := s.openLog()
		slow.Store(true)
		var group sync.WaitGroup
		for range 50 {
			group.Go(func() {
				mustSucceed(l.Commit(changeEntry))
				acknowledged.Add(1)
			})
		}

		synctest.Wait()
		l.Add(changeEntry)
		if acknowledged.Load() > 0 {
			t.Error("Commit returned before fsync")
		}

		close(disk)
		group.Wait()
		advanceClock(time.Second)
		if entries := s.assertProvenAndExport(); len(entries) != 51 {
			t.Errorf("exported %d entries, want 51", len(entries))
		}

		if r, _ := s.exportLog(); r.Signatures > 3 {
			t.Errorf("report.Signatures = %d, want at most 3", r.Signatures)
		}
	})
}

// Without the key server, entries are written unsigned. On a full disk, changes are refused. The log
// recovers from both.
func TestLogRecoversFromKeyServerAndDiskOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeNode(t)
		l := s.openLog()
		s.keyServerDown.Store(true)
		mustSucceed(l.Commit(changeEntry))
		_, entries := s.exportLog()
		if !l.State().Unsigned {
			t.Error("without the key server: State().Unsigned = false, want true")
		}

		if len(entries) != 1 {
			t.Fatalf("without the key server: number of entries = %v, want 1", len(entries))
		}

		if entries[0].Signed {
			t.Error("without the key server: the entry is signed")
		}

		s.diskFull.Store(true)
		for _, err := range []error{l.Commit(changeEntry), l.BeginChange(changeEntry), l.BeginChange(Entry{})} {
			if !errors.Is(err, ErrUnavailable) {
				t.Errorf("a change on a full disk = %v", err)
			}
		}

		l.Add(changeEntry)
		advanceClock(time.Minute)
		if len(l.Warnings()) != 2 {
			t.Errorf("Warnings() = %q, want two", l.Warnings())
		}

		// The entries of both Commit calls and of Add survive. The refused BeginChange calls leave none.
		s.keyServerDown.Store(false)
		s.diskFull.Store(false)
		advanceClock(time.Minute)
		if entries := s.assertProvenAndExport(); len(entries) != 3 {
			t.Errorf("after the outages: %d entries, want 3", len(entries))
		}

		if warnings := l.Warnings(); warnings != nil {
			t.Errorf("after the outages: Warnings() = %q, want none", warnings)
		}
	})
}

// Anonymous entries beyond their quota, and lookups and refusals on a nearly full disk, are only
// counted. Changes are still recorded. The fake node's MinFreeBytes is 100, and anonymous entries
// must leave twice as much.
func TestAnonymousFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeNode(t)
		l := s.openLog()
		for range 100_000 {
			l.Add(Entry{Action: "flood", Outcome: "200", Address: "192.0.2.1:1"})
		}

		omitted := l.State().OmittedAnonymous
		l.Add(Entry{Action: "sign-in", Refused: true})
		s.freeBytes.Store(150) // too little for anonymous entries
		advanceClock(time.Second)
		l.Add(Entry{Action: "late", Refused: true})
		l.Add(Entry{Action: "named", Who: "a"})
		s.freeBytes.Store(50) // too little for any lookup
		advanceClock(time.Second)
		l.Add(Entry{Action: "later", Who: "a"})
		mustSucceed(l.Commit(changeEntry))
		l.Close()

		// Skip the recorded part of the flood. The log ends with a summary of what was omitted.
		var got []string
		for _, r := range s.assertProvenAndExport()[100_000-omitted:] {
			got = append(append(got, r.Entry.Action), r.Entry.About...)
		}

		want := []string{
			"sign-in",
			"named",
			"change",
			changeEntry.About[0],
			ActionOmitted,
			"count:1 late",
			"count:1 later a",
			fmt.Sprintf("count:%d flood", omitted),
		}
		size := must(os.Stat(s.segmentPath(1))).Size()
		if !slices.Equal(got, want) {
			t.Errorf("end of the log = %v, want %v", got, want)
		}

		if size > s.cfg.AnonymousBytesPerDay/2 {
			t.Errorf("segment size = %v, want at most %v", size, s.cfg.AnonymousBytesPerDay/2)
		}
	})
}

// Old segments are deleted only if the clock is trusted and the expiry notice can be signed. Verify
// detects an early expiry and a forged notice. The retention period is 180 days.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeNode(t)
		l := s.openLog()

		// Segment 1 is from day 0, and each of these days starts a new segment.
		for _, day := range []int64{1, 2, 100, 183} {
			s.elapsedDays.Store(day)
			mustSucceed(l.Commit(changeEntry))
		}

		for _, obstacle := range []*atomic.Bool{&s.clockInDoubt, &s.keyServerDown} {
			obstacle.Store(true)
			advanceClock(time.Hour)
			if len(must(listSegments(s.cfg.Dir))) != 5 {
				t.Fatal("segments expired without a clock or a signature")
			}

			obstacle.Store(false)
		}

		advanceClock(time.Hour)
		l.Close()
		if got := must(listSegments(s.cfg.Dir)); !slices.Equal(got, []uint64{3, 4, 5}) {
			t.Errorf("listSegments = %v, want 3 to 5", got)
		}

		s.writeThreeEntrySegment()
		s.assertProvenAndExport()

		// On day 150, no segment could have expired yet.
		s.elapsedDays.Store(150)
		s.assertFirstFinding(s.verifyConfig(), ExpiredEarly)

		// An attacker deletes segment 3 and appends an unsigned expiry notice for it.
		s.elapsedDays.Store(400)
		mustSucceed(os.Remove(s.segmentPath(3)))
		s.editSegmentLines(6, func(l []string) []string {
			return repairHashChain(append(
				l,
				string((&line{number: 1, kind: kindExpire, body: mustMarshal(expiryNotice{Before: 4})}).appendTo(nil)),
			))
		})

		s.writeThreeEntrySegment()
		s.assertFirstFinding(s.verifyConfig(), SegmentRemoved)
	})
}

// An entry with twice the maximum number of items, plus one, is stored as three entries. The
// auditor's key decrypts them, but the node's own signing key does not.
func TestOversizedEntryIsSplitAndOnlyReadersCanDecryptIt(t *testing.T) {
	s := newFakeNode(t)
	mustSucceed(s.openLog().Commit(Entry{
		Who:   "\xff\n",
		About: slices.Repeat([]string{strings.Repeat("\xff", 999)}, 2*maxAboutItems+1),
	}))
	entries := s.assertProvenAndExport()
	if len(entries) != 3 {
		t.Fatalf("number of entries = %v, want 3", len(entries))
	}

	if len(entries[2].Entry.About) != 1 {
		t.Errorf("number of items in the last entry = %v, want 1", len(entries[2].Entry.About))
	}

	_, unreadable, err := Export(s.verifyConfig(), []*sm2sig.PrivateKey{s.signingKey}, nil)
	if unreadable != 3 || err != nil {
		t.Errorf("Export with the node's key = %d unreadable, %v, want 3", unreadable, err)
	}
}

// If its open segment is tampered with, the log raises an alarm and continues in a new segment.
func TestALogLeavesADisplacedSegment(t *testing.T) {
	for name, tamper := range map[string]func(string) error{
		"deleted":   os.Remove,
		"truncated": func(path string) error { return os.Truncate(path, 0) },
		"replaced": func(path string) error {
			text := bytes.Replace(must(os.ReadFile(path)), []byte(" entries "), []byte(" another "), 1)
			return errors.Join(os.Remove(path), os.WriteFile(path, text, 0o600))
		},
	} {
		s := newFakeNode(t)
		l := s.openLog()
		mustSucceed(l.Commit(changeEntry))
		mustSucceed(tamper(filepath.Join(s.cfg.Dir, segmentName(1))))
		mustSucceed(l.Commit(Entry{Action: "later", Who: "示例乙"}))
		l.Close()
		r, entries := s.exportLog()
		if !l.State().Tampered {
			t.Errorf("%s: State().Tampered = false, want true", name)
		}

		if r.Err() == nil {
			t.Errorf("%s: report.Err() = nil, want a finding", name)
		}

		if len(entries) != 1 {
			t.Errorf("%s: number of entries = %v, want 1", name, len(entries))
			continue
		}

		if entries[0].Entry.Action != "later" {
			t.Errorf("%s: action = %q, want \"later\"", name, entries[0].Entry.Action)
		}

		if !entries[0].Signed {
			t.Errorf("%s: the later entry is unsigned", name)
		}
	}
}
