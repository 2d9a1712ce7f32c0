package store

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

// someKind is the kind of the events in tests. The store does not interpret it.
const someKind = 1

func openStore(t *testing.T, fs vfs.FS, dir ...string) *Store {
	t.Helper()
	s, err := Open(Config{
		FS:      fs,
		Dir:     fs.PathJoin(append(dir, "state")...),
		Cluster: trust.Digest{7},
		Logger:  slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { s.Close() })
	return s
}

func commitEntry(t *testing.T, s *Store, index uint64, keys ...[]byte) {
	t.Helper()
	b := s.NewBatch()
	for _, k := range keys {
		b.Set(k, fmt.Appendf(nil, "v%d", index))
	}

	b.SetLastApplied(index, 1)
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}
}

func digestOf(t *testing.T, s *Store) trust.Digest {
	t.Helper()
	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	d, err := v.Digest()
	if err != nil {
		t.Fatal(err)
	}

	return d
}

func appliedIndex(t *testing.T, s *Store) uint64 {
	t.Helper()
	index, _, err := s.LastApplied()
	if err != nil {
		t.Fatal(err)
	}

	return index
}

// A scan finds a subject's events in log order and none of the adjacent subjects.
func TestScanPrefixFindsOneSubject(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	subjects := []trust.Subject{{1}, {1, 0xff}, {0xff}}
	for i := range subjects[2][1:] {
		subjects[2][i+1] = 0xff
	}

	var keys [][]byte
	for _, subject := range subjects {
		for _, p := range []trust.Province{"310000", "320000", "820000"} {
			for position := range uint64(3) {
				keys = append(keys, EventKey(p, someKind, subject, "police", position<<32, uint32(position)))
			}
		}
	}

	for i, key := range slices.Backward(keys) {
		commitEntry(t, s, uint64(len(keys)-i), key)
		if i%7 == 0 { // several tables on disk, so that filters are read
			if err := dbOf(s.db).Flush(); err != nil {
				t.Fatal(err)
			}
		}
	}

	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	for _, subject := range append(subjects, trust.Subject{2}) {
		for _, p := range []trust.Province{"310000", "320000", "820000", "810000"} {
			var got []uint64
			err := v.ScanPrefix(EventPrefix(p, someKind, subject), func(key, _ []byte) error {
				position, _, err := EventPosition(key)
				got = append(got, position>>32)
				return err
			})
			if err != nil {
				t.Fatal(err)
			}

			want := "[0 1 2]"
			if p == "810000" || subject == (trust.Subject{2}) {
				want = "[]"
			}

			if fmt.Sprint(got) != want {
				t.Errorf("ScanPrefix(%s, %s) = %v, want %s", p, subject, got, want)
			}
		}
	}
}

func TestImmediateSuccessorIsTheNextPrefix(t *testing.T) {
	full := EventPrefix("310000", someKind, trust.Subject{5})
	last := bytes.Repeat([]byte{0xff}, eventPrefixLen)
	last[0] = tableEvent
	for _, a := range [][]byte{full, last, []byte("n1"), EventPrefix("820000", 255, trust.Subject{})[:9]} {
		b := immediateSuccessor(nil, a)
		if bytes.Compare(a, b) >= 0 {
			t.Errorf("immediateSuccessor(%x) = %x, want a larger key", a, b)
		}

		if filterPrefixLen(b) != len(b) {
			t.Errorf("immediateSuccessor(%x) = %x, want a prefix", a, b)
		}

		if bytes.HasPrefix(b, a) && filterPrefixLen(b) == filterPrefixLen(a) {
			t.Errorf("immediateSuccessor(%x) = %x, which has the same prefix", a, b)
		}
	}
}

// A crash keeps or loses a batch together with its applied index.
func TestCrashKeepsIndexAndDataTogether(t *testing.T) {
	for percent := 0; percent <= 100; percent += 20 {
		for crashAfter := 1; crashAfter <= 25; crashAfter += 3 {
			fs := vfs.NewCrashableMem()
			s := openStore(t, fs)
			for i := 1; i <= crashAfter; i++ {
				commitEntry(t, s, uint64(i), MetaKey("n"), NationalListKey(uint64(i)))
				if i == 10 {
					c, err := s.Checkpoint()
					if err != nil {
						t.Fatal(err)
					}

					if err := c.Remove(); err != nil {
						t.Fatal(err)
					}
				}
			}

			crashed := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: newRNG(crashAfter)})
			again := openStore(t, crashed)
			index := appliedIndex(t, again)
			if crashAfter >= 10 && index < 10 {
				t.Fatalf("applied after a crash at %d%% = %d, want at least 10, which was synced", percent, index)
			}

			v, err := again.View()
			if err != nil {
				t.Fatal(err)
			}

			n := uint64(0)
			err = v.Scan(NationalListKey(0), NationalListKey(1<<40), func(_, _ []byte) error {
				n++
				return nil
			})

			v.Close()
			if err != nil || n != index {
				t.Fatalf("%d values after a crash at %d%%, want %d as the applied index says (%v)",
					n, percent, index, err)
			}
		}
	}
}

// A restore replaces the state with that of the archive. An open view keeps the old data, whose
// files are deleted when the view is closed.
func TestArchiveRoundTrip(t *testing.T) {
	from := openStore(t, vfs.NewMem())
	to := openStore(t, vfs.NewMem())
	for i := range uint64(200) {
		eventKey := EventKey("310000", someKind, trust.Subject{byte(i)}, "police", i, 0)
		commitEntry(t, from, i+1, NationalListKey(i), eventKey)
	}

	commitEntry(t, to, 5, MetaKey("gone"))
	before, err := to.View()
	if err != nil {
		t.Fatal(err)
	}

	archive := takeArchive(t, from)
	commitEntry(t, from, 201, MetaKey("later"))
	if err := to.Restore(bytes.NewReader(archive)); err != nil {
		t.Fatal(err)
	}

	if got := appliedIndex(t, to); got != 200 {
		t.Errorf("applied after a restore = %d, want 200", got)
	}

	if b, err := before.Load(MetaKey("gone")); err != nil || b == nil {
		t.Errorf("an older view's value = %q, %v, want what it was", b, err)
	}

	before.Close()
	names, err := to.cfg.FS.List("state")
	if err != nil || len(names) != 3 {
		t.Errorf("files after a restore = %v, %v, want CURRENT, CHECKSUMS and one database", names, err)
	}

	again := openStore(t, vfs.NewMem())
	if err := again.Restore(bytes.NewReader(takeArchive(t, to))); err != nil {
		t.Fatal(err)
	}

	if got, want := digestOf(t, again), digestOf(t, to); got != want {
		t.Errorf("digest of a restored state = %s, want %s", got, want)
	}
}

// Restore rejects truncated, modified and foreign archives and leaves the state unchanged.
func TestRestoreRefuses(t *testing.T) {
	from := openStore(t, vfs.NewMem())
	to := openStore(t, vfs.NewMem())
	for i := range uint64(20) {
		commitEntry(t, from, i+1, NationalListKey(i))
	}

	commitEntry(t, to, 3, MetaKey("kept"))
	want := digestOf(t, to)
	archive := takeArchive(t, from)
	cases := map[string][]byte{"nothing": nil, "more": append(bytes.Clone(archive), 0)}
	for i := 0; i < len(archive); i += 1 + len(archive)/40 {
		flipped := bytes.Clone(archive)
		flipped[i] ^= 0x10
		cases[fmt.Sprintf("bit flipped at %d", i)] = flipped
		cases[fmt.Sprintf("cut at %d", i)] = archive[:i]
	}

	name := bytes.Clone(archive)
	copy(name[archiveHeaderSize+2:], "../")
	cases["a path out"] = name
	newer := bytes.Clone(archive)
	newer[len(archiveMagic)-1]++
	cases["a later version"] = newer
	_, err := ReadArchiveHeader(bytes.NewReader(newer))
	if !strings.Contains(fmt.Sprint(err), "version is 2, but this program reads only version 1") {
		t.Errorf("ReadArchiveHeader(a later version) = %v, want both versions", err)
	}

	for what, b := range cases {
		if err := to.Restore(bytes.NewReader(b)); err == nil {
			t.Errorf("Restore(%s) = nil, want an error", what)
		}

		if got := digestOf(t, to); got != want {
			t.Fatalf("the state changed after Restore(%s)", what)
		}
	}
}

// A store at index 3 restores an archive at index 50, and loses power after reading some of it or
// after finishing. It reopens at one of those two indexes.
func TestCrashDuringRestore(t *testing.T) {
	from := openStore(t, vfs.NewMem())
	for i := range uint64(50) {
		commitEntry(t, from, i+1, NationalListKey(i))
	}

	archive := takeArchive(t, from)
	fs := vfs.NewCrashableMem()
	to := openStore(t, fs)
	commitEntry(t, to, 3, MetaKey("old"))
	if c, err := to.Checkpoint(); err != nil {
		t.Fatal(err)
	} else if err := c.Remove(); err != nil {
		t.Fatal(err)
	}

	seen := map[uint64]int{}
	for cut := 0; cut <= len(archive); cut += 1 + len(archive)/20 {
		r := &crashingReader{
			r:    bytes.NewReader(archive),
			left: cut,
			crash: func() {
				clone := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: newRNG(cut)})
				seen[appliedIndex(t, openStore(t, clone))]++
			},
		}

		if cut < len(archive)-40 {
			to.Restore(r)
		}
	}

	if err := to.Restore(bytes.NewReader(archive)); err != nil {
		t.Fatal(err)
	}

	seen[appliedIndex(t, openStore(t, fs.CrashClone(vfs.CrashCloneCfg{})))]++
	if len(seen) != 2 {
		t.Errorf("applied indexes after crashes = %v, want only 3 and 50", seen)
	}

	if seen[3] == 0 {
		t.Error("crashes that left the old state = 0, want more")
	}

	if seen[50] == 0 {
		t.Error("crashes that left the new state = 0, want more")
	}
}

func takeArchive(t *testing.T, s *Store) []byte {
	t.Helper()
	c, err := s.Checkpoint()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Remove()

	var b bytes.Buffer
	if _, err := c.WriteTo(&b); err != nil {
		t.Fatal(err)
	}

	return b.Bytes()
}

// For any input, Restore fails cleanly or produces exactly the archive's state.
func FuzzRestore(f *testing.F) {
	from, err := Open(Config{
		FS:      vfs.NewMem(),
		Dir:     "state",
		Cluster: trust.Digest{7},
		Logger:  slog.New(slog.DiscardHandler),
	})
	if err != nil {
		f.Fatal(err)
	}

	c, err := from.Checkpoint()
	if err != nil {
		f.Fatal(err)
	}

	var archive bytes.Buffer
	if _, err := c.WriteTo(&archive); err != nil {
		f.Fatal(err)
	}

	from.Close()
	f.Add(archive.Bytes())
	f.Add(archive.Bytes()[:archiveHeaderSize])
	f.Add([]byte(archiveMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		s := openStore(t, vfs.NewMem())
		if err := s.Restore(bytes.NewReader(b)); err == nil && !bytes.Equal(b, archive.Bytes()) {
			t.Errorf("Restore(%d other bytes) = nil, want an error", len(b))
		}

		if appliedIndex(t, s) != 0 {
			t.Errorf("applied after Restore(%d bytes) = %d, want 0", len(b), appliedIndex(t, s))
		}
	})
}

// A scan finds one authority's events in log order, regardless of other authorities.
func TestScanPrefixOfOneAuthority(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	subject := trust.Subject{7}
	for i := range uint64(30) {
		eventKey := EventKey("310000", someKind, subject, []string{"police", "harbour", "labour"}[i%3], i, 0)
		commitEntry(t, s, i+1, eventKey)
	}

	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	for authority, want := range map[string]string{"harbour": "[1 4 7 10 13 16 19 22 25 28]", "nobody": "[]"} {
		var got []uint64
		err := v.ScanPrefix(AuthorityPrefix("310000", someKind, subject, authority), func(key, _ []byte) error {
			position, _, err := EventPosition(key)
			got = append(got, position)
			return err
		})
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("the events of %s are at %v, %v, want %s", authority, got, err, want)
		}
	}
}
