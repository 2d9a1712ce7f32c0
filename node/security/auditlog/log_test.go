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

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// A site is a log's directory, disk, clock and key server.
type site struct {
	sm2sig.Remote
	t           *testing.T
	cfg         Config
	key, reader *sm2sig.PrivateKey
	trusted     []*sm2sig.PublicKey

	mark              atomic.Pointer[Witness]
	down, full, doubt atomic.Bool
	days, free        atomic.Int64
}

func newSite(t *testing.T) *site {
	dir := t.TempDir()
	s := &site{t: t, reader: must(sm2sig.Generate(nil))}
	s.mark.Store(&Witness{})
	s.free.Store(1000)
	s.cfg = Config{
		Dir:                  filepath.Join(dir, "audit"),
		CheckpointFile:       filepath.Join(dir, "checkpoint"),
		LogName:              "310000/a",
		Retention:            MinRetention,
		AnonymousBytesPerDay: 1 << 20,
		MinFreeBytes:         100,
		ReaderKeys:           []*sm2sig.PublicKey{s.reader.Public()},
		Logger:               slog.New(slog.DiscardHandler),
		ClockInDoubt:         s.doubt.Load,
		FreeBytes:            func() uint64 { return uint64(s.free.Load()) },
		Now:                  func() trust.Time { return trust.Time(1800000000 + s.days.Load()*86400) },
		syncFile: func(f *os.File) error {
			if s.full.Load() {
				return errors.Join(syscall.ENOSPC, f.Truncate(must(f.Stat()).Size()-9))
			}

			return nil
		},
	}

	s.rotate()
	return s
}

func (s *site) rotate() {
	s.key = must(sm2sig.Generate(nil))
	s.trusted = append(s.trusted, s.key.Public())
}

func (s *site) Sign(message []byte) ([]byte, error) {
	var stated signaturePayload
	check(strictjson.Unmarshal(message[bytes.IndexByte(message, '{'):], &stated))
	if s.down.Load() {
		return nil, sm2sig.ErrUnavailable
	}

	old := s.mark.Swap(&Witness{LineNumber: stated.Number, Digest: stated.digest()})
	if stated.Number <= old.LineNumber {
		s.t.Errorf("asked to sign line %d after line %d", stated.Number, old.LineNumber)
	}

	return s.key.SignRaw(message)
}

func (s *site) open() *Log {
	cfg := s.cfg
	cfg.SigningKey = sm2sig.NewRemote(s.key.Public(), s)
	cfg.HighWaterMark = *s.mark.Load()
	l := must(Open(cfg))
	s.t.Cleanup(l.Close)
	return l
}

var change = Entry{Action: "change", Who: "示例甲", About: []string{"identifier:990000199001010017"}}

// run writes a segment: header, signature, three entries with a signature each, stop, signature.
func (s *site) run() State {
	l := s.open()
	defer l.Close()

	for range 3 {
		check(l.Commit(change))
	}

	return l.State()
}

func (s *site) check() VerifyConfig {
	kept, _ := ReadCheckpoint(s.cfg.CheckpointFile)
	return VerifyConfig{
		Dir:         s.cfg.Dir,
		LogName:     s.cfg.LogName,
		TrustedKeys: s.trusted,
		Now:         s.cfg.Now(),
		Witnesses:   []Witness{*s.mark.Load(), kept},
	}
}

func (s *site) export() (r *Report, all []*ExportedEntry) {
	r, _, err := Export(s.check(), []*sm2sig.PrivateKey{s.reader}, func(r *ExportedEntry) error {
		all = append(all, r)
		return nil
	})

	check(err)
	return r, all
}

func (s *site) wantProven() []*ExportedEntry {
	s.t.Helper()
	r, all := s.export()
	if !r.IsProven() || r.Crashes != nil || slices.ContainsFunc(all, func(r *ExportedEntry) bool { return !r.Signed }) {
		s.t.Fatalf("report = %+v, want a proven log", r)
	}

	return all
}

func (s *site) want(c VerifyConfig, code FindingCode) {
	s.t.Helper()
	if r := must(Verify(c)); r.IsProven() || r.Err() == nil || r.Findings[0].Code != code {
		s.t.Errorf("findings = %v, want %s first", r.Findings, code)
	}
}

func (s *site) path(n uint64) string { return filepath.Join(s.cfg.Dir, segmentName(n)) }

func (s *site) edit(n uint64, f func([]string) []string) {
	lines := slices.Collect(strings.Lines(string(must(os.ReadFile(s.path(n))))))
	check(os.WriteFile(s.path(n), []byte(strings.Join(f(lines), "")), 0o600))
}

// rechain repairs numbers and chain values, which needs no key.
func rechain(lines []string) []string {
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

// pass advances the clock of a synctest bubble.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestChangesShareWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		var slow atomic.Bool
		var acknowledged atomic.Int64
		disk := make(chan struct{})
		s.cfg.syncFile = func(*os.File) error {
			if slow.Load() {
				<-disk
			}

			return nil
		}

		l := s.open()
		slow.Store(true)
		var group sync.WaitGroup
		for range 50 {
			group.Go(func() {
				check(l.Commit(change))
				acknowledged.Add(1)
			})
		}

		synctest.Wait()
		l.Add(change)
		if acknowledged.Load() > 0 {
			t.Error("Commit returned before fsync")
		}

		close(disk)
		group.Wait()
		pass(time.Second)
		if r, _ := s.export(); len(s.wantProven()) != 51 || r.Signatures > 3 {
			t.Errorf("report = %+v, want 51 entries under at most 3 signatures", r)
		}
	})
}

func TestOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		l := s.open()
		s.down.Store(true)
		check(l.Commit(change))
		if _, all := s.export(); !l.State().Unsigned || len(all) != 1 || all[0].Signed {
			t.Errorf("without the key server: %+v and %v, want one unsigned entry", l.State(), all)
		}

		s.full.Store(true)
		for _, err := range []error{l.Commit(change), l.BeginChange(change), l.BeginChange(Entry{})} {
			if !errors.Is(err, ErrUnavailable) {
				t.Errorf("a change on a full disk = %v", err)
			}
		}

		l.Add(change)
		pass(time.Minute)
		if len(l.Warnings()) != 2 {
			t.Errorf("Warnings() = %q, want two", l.Warnings())
		}

		s.down.Store(false)
		s.full.Store(false)
		pass(time.Minute)
		if len(s.wantProven()) != 3 || l.Warnings() != nil {
			t.Errorf("after the outages: %+v, want three entries and no problem", l.State())
		}
	})
}

func TestAnonymousFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		l := s.open()
		for range 100_000 {
			l.Add(Entry{Action: "flood", Outcome: "200", Address: "192.0.2.1:1"})
		}

		omitted := l.State().OmittedAnonymous
		l.Add(Entry{Action: "sign-in", Refused: true})
		s.free.Store(150)
		pass(time.Second)
		l.Add(Entry{Action: "late", Refused: true})
		l.Add(Entry{Action: "named", Who: "a"})
		s.free.Store(50)
		pass(time.Second)
		l.Add(Entry{Action: "later", Who: "a"})
		check(l.Commit(change))
		l.Close()
		var got []string
		for _, r := range s.wantProven()[100_000-omitted:] {
			got = append(append(got, r.Entry.Action), r.Entry.About...)
		}

		want := []string{
			"sign-in",
			"named",
			"change",
			change.About[0],
			ActionOmitted,
			"count:1 late",
			"count:1 later a",
			fmt.Sprintf("count:%d flood", omitted),
		}
		if size := must(os.Stat(s.path(1))).Size(); !slices.Equal(got, want) || size > s.cfg.AnonymousBytesPerDay/2 {
			t.Errorf("%d bytes ending in %q, want %q", size, got, want)
		}
	})
}

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		l := s.open()
		for _, day := range []int64{1, 2, 100, 183} {
			s.days.Store(day)
			check(l.Commit(change))
		}

		for _, obstacle := range []*atomic.Bool{&s.doubt, &s.down} {
			obstacle.Store(true)
			pass(time.Hour)
			if len(must(listSegments(s.cfg.Dir))) != 5 {
				t.Fatal("segments expired without a clock or a signature")
			}

			obstacle.Store(false)
		}

		pass(time.Hour)
		l.Close()
		if got := must(listSegments(s.cfg.Dir)); !slices.Equal(got, []uint64{3, 4, 5}) {
			t.Errorf("listSegments = %v, want 3 to 5", got)
		}

		s.run()
		s.wantProven()
		s.days.Store(150)
		s.want(s.check(), ExpiredEarly)
		s.days.Store(400)
		check(os.Remove(s.path(3)))
		s.edit(6, func(l []string) []string {
			return rechain(append(
				l,
				string((&line{number: 1, kind: kindExpire, body: mustMarshal(expiryNotice{4})}).appendTo(nil)),
			))
		})

		s.run()
		s.want(s.check(), SegmentRemoved)
	})
}

func TestLargeAndOddEntries(t *testing.T) {
	s := newSite(t)
	check(s.open().Commit(Entry{
		Who:   "\xff\n",
		About: slices.Repeat([]string{strings.Repeat("\xff", 999)}, 2*maxAboutItems+1),
	}))
	if all := s.wantProven(); len(all) != 3 || len(all[2].Entry.About) != 1 {
		t.Errorf("%d entries, want 3", len(all))
	}

	if _, unreadable, err := Export(s.check(), []*sm2sig.PrivateKey{s.key}, nil); unreadable != 3 || err != nil {
		t.Errorf("Export with the node's key = %d unreadable, %v, want 3", unreadable, err)
	}
}

func TestALogLeavesADisplacedSegment(t *testing.T) {
	for name, tamper := range map[string]func(string) error{
		"deleted":   os.Remove,
		"truncated": func(path string) error { return os.Truncate(path, 0) },
		"replaced": func(path string) error {
			text := bytes.Replace(must(os.ReadFile(path)), []byte(" entries "), []byte(" another "), 1)
			return errors.Join(os.Remove(path), os.WriteFile(path, text, 0o600))
		},
	} {
		s := newSite(t)
		l := s.open()
		check(l.Commit(change))
		check(tamper(filepath.Join(s.cfg.Dir, segmentName(1))))
		check(l.Commit(Entry{Action: "later", Who: "示例乙"}))
		l.Close()
		r, all := s.export()
		if !l.State().Tampered || r.Err() == nil || len(all) != 1 || all[0].Entry.Action != "later" || !all[0].Signed {
			t.Errorf("%s: state %+v, %v, %d entries; want an alarm, a finding and the later entry",
				name, l.State(), r.Err(), len(all))
		}
	}
}
