package compaction_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	valid, suspended, revoked = statuslog.StatusValid, statuslog.StatusSuspended, statuslog.StatusRevoked
	transferred               = statuslog.StatusTransferred

	today     = trust.Time(1000)     // a day
	cutoff    = trust.Time(900)      // a day
	retention = uint64(100 * 86_400) // between them
)

func plan(t *testing.T, f *fakeLog, size int) *compaction.Statement {
	t.Helper()
	s, err := compaction.Compact(f, trustList(), f.state(size), today*day, retention)
	if err != nil {
		t.Fatalf("Compact() = %v, want no error", err)
	}
	return s
}

func droppedBy(s *compaction.Statement) (positions []uint64) {
	if s == nil {
		return nil
	}
	for _, r := range s.Dropped {
		for p := r.From; p < r.Until; p++ {
			positions = append(positions, p)
		}
	}
	return positions
}

func TestDroppableBatches(t *testing.T) {
	link := &statuslog.Link{Province: "330000", Subject: subject(9)}
	linked := say(1, transferred, 11)
	linked.Successor = link
	crl := func(from, next trust.Time) statuslog.Event {
		return statuslog.Event{Kind: statuslog.KindCRL, Subject: subject(1), Status: valid, Effective: from * day, Expires: next * day}
	}
	other := func(k statuslog.Kind, s statuslog.Status, from trust.Time) statuslog.Event {
		e := say(1, s, from)
		e.Kind = k
		return e
	}
	corrected := say(1, valid, 12)
	corrected.Corrects = &statuslog.EventRef{Position: 0}
	type batches [][]statuslog.Event
	one := func(events ...statuslog.Event) (b batches) {
		for _, e := range events {
			b = append(b, []statuslog.Event{e})
		}
		return b
	}
	for _, test := range []struct {
		name    string
		batches batches
		tail    batches // beyond the compacted part
		want    []uint64
	}{
		{"lifted", one(say(1, suspended, 10), say(1, valid, 20)), nil, []uint64{0, 1}},
		{"in force", one(say(1, suspended, 10)), nil, nil},
		{"revoked for ever", one(say(1, revoked, 10)), nil, nil},
		{"revoked and ended", one(until(say(1, revoked, 10), 500)), nil, []uint64{0}},
		{"revoked and ended within the retention time", one(until(say(1, revoked, 10), 950)), nil, nil},
		{"revoked after the date that stands for none", one(until(say(1, revoked, 10), -25567)), nil, nil},
		{"revoked after its stated end", one(until(say(1, revoked, 10), 5)), nil, nil},
		{"revoked as it ended", one(until(say(1, revoked, 10), 10)), nil, nil},
		{"ended before the log told of it", one(until(say(1, revoked, 10), 49)), nil, nil},
		{"both dates stand for none", one(until(say(1, revoked, -700_000), -25567)), nil, nil},
		{"its end was stated before, then it was revoked", one(until(say(1, valid, 5), 8), say(1, revoked, 10)), nil, nil},
		{"revoked without a date, another word has one", one(until(say(1, revoked, 10), -25567), until(say(1, revoked, 20), 500)), nil, nil},
		{"revoked, a correction took it back", one(say(1, revoked, 10), corrected), nil, nil},
		{"revoked, corrected and ended", one(until(say(1, revoked, 10), 500), until(corrected, 500)), nil, []uint64{0, 1}},
		{"revoked without a date, a suspension had one", one(until(say(1, suspended, 10), 190), say(1, revoked, 40)), nil, nil},
		{"revoked twice, once without a date", one(until(say(1, revoked, 10), 500), say(1, revoked, 40)), nil, nil},
		{"suspended until a date", one(until(say(1, suspended, 10), 190)), nil, nil},
		{"lifted within the retention time", one(say(1, suspended, 10), say(1, valid, 950)), nil, nil},
		{"handed over", one(linked, say(1, valid, 20)), nil, nil},
		{"a certificate", one(other(statuslog.KindCertificate, valid, 10)), nil, nil},
		{"an issuance", one(other(statuslog.KindIssuance, valid, 10)), nil, nil},
		{"an issuance that has ended", one(until(other(statuslog.KindIssuance, valid, 10), 500)), nil, []uint64{0}},
		{"an affirmation", one(other(statuslog.KindAffirmation, valid, 10)), nil, nil},
		{"an affirmation that has ended", one(until(other(statuslog.KindAffirmation, valid, 10), 500)), nil, nil},
		{"a revoked file", one(other(statuslog.KindFile, revoked, 10)), nil, nil},
		{"a seal", one(until(other(statuslog.KindSeal, revoked, 10), 20)), nil, nil},
		{"all crls but the last", one(crl(10, 20), crl(20, 30), crl(30, 40)), nil, []uint64{0, 1}},
		{"a crl that ends later than the next", one(crl(10, 50), crl(20, 30)), nil, nil},
		{"bound to one that stays", batches{{say(1, suspended, 10), say(2, revoked, 10)}, {say(1, valid, 20)}}, nil, nil},
		{"bound to one that stays, through another", batches{
			{say(1, suspended, 10), say(2, revoked, 10)}, {say(1, valid, 20), say(3, valid, 20)}, {say(3, suspended, 15)}, {say(3, valid, 30)}}, nil, []uint64{2, 3}},
		{"spoken of again", one(say(1, suspended, 10), say(1, valid, 20)), one(say(1, suspended, 15)), []uint64{0, 1}},
		{"spoken of again, to the same effect", one(say(1, suspended, 10), say(1, valid, 20)), one(say(1, revoked, 990)), []uint64{0, 1}},
		{"ended and spoken of again", one(until(say(1, revoked, 10), 500)), one(say(1, valid, 990)), nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := &fakeLog{}
			for _, b := range test.batches {
				f.add(50, authorityOf(b[0]), b...)
			}
			size := len(f.leaves) + 1
			f.add(60, "A", say(99, revoked, 60)) // the last batch is always kept
			for _, b := range test.tail {
				f.add(990, "A", b...)
			}
			s := plan(t, f, size)
			if got := droppedBy(s); !slices.Equal(got, test.want) {
				t.Fatalf("Compact() drops %v, want %v", got, test.want)
			}
			if s != nil {
				if err := s.Check(f, trustList()); err != nil {
					t.Errorf("Check(the plan) = %v, want nil", err)
				}
			}
		})
	}
}

func TestTheEventThatSettlesADoubtIsKept(t *testing.T) {
	f := new(fakeLog)
	f.add(10, "A", say(2, valid, 10))
	f.add(15, "A", say(3, valid, 15))
	f.addNumber(20, "A", 1, true, say(1, revoked, 20)) // does not count
	f.add(30, "A", say(1, valid, 30))
	f.add(40, "A", say(99, revoked, 40))
	if got := droppedBy(plan(t, f, 5)); !slices.Equal(got, []uint64{0}) {
		t.Errorf("Compact() drops %v, want only position 0", got)
	}
}

// normal reduces a state to the part that verdicts use: no status equals valid.
func normal(s statuslog.State) statuslog.State {
	s.Entry, s.Expires = nil, 0
	if s.Status == valid && s.Successor == nil && s.Predecessor == nil {
		s.Status, s.Since = 0, 0
	}
	return s
}

// checkSame compares the status of every subject in two logs from the cutoff on.
func checkSame(t *testing.T, seed uint64, before, after *fakeLog) {
	t.Helper()
	for _, authority := range []string{"A", "B"} {
		for n := byte(1); n <= 6; n++ {
			all, last := before.counting(authority, statuslog.KindCredential, subject(n))
			kept, lastKept := after.counting(authority, statuslog.KindCredential, subject(n))
			if !maps.Equal(last, lastKept) {
				t.Fatalf("seed %d: numbers %v, want %v", seed, lastKept, last)
			}
			if ended(all) && len(kept) == 0 {
				continue
			}
			for at := cutoff; at <= today+2; at++ {
				want, got := normal(statuslog.Fold(all, at*day)), normal(statuslog.Fold(kept, at*day))
				if got != want {
					t.Fatalf("seed %d: subject %d of %s on day %d is %+v, want %+v", seed, n, authority, at, got, want)
				}
			}
		}
	}
}

// ended reports whether every event precedes the expiry and the expiry precedes the cutoff.
func ended(entries []statuslog.Entry) bool {
	end := statuslog.Fold(entries, cutoff*day).Expires
	return end > 0 && end < cutoff*day && !slices.ContainsFunc(entries, func(e statuslog.Entry) bool { return e.Effective >= end || e.Recorded >= end })
}

// randomLog returns a log with few subjects, so that batches depend on each other. Some leaves do not count.
func randomLog(r *rand.Rand) (f *fakeLog, size int) {
	f = &fakeLog{}
	leaves := 4 + r.IntN(16)
	for i := range leaves {
		recorded := trust.Time(100 + i*850/leaves)
		if r.IntN(4) == 0 {
			recorded = min(recorded, 890)
		}
		var events []statuslog.Event
		for n := byte(1); n <= 6; n++ {
			if r.IntN(4) > 0 {
				continue
			}
			e := say(n, []statuslog.Status{valid, valid, valid, suspended, suspended, revoked}[r.IntN(6)], recorded-trust.Time(r.IntN(60)))
			switch r.IntN(5) {
			case 0:
				e = until(e, 200+trust.Time(r.IntN(1000)))
			case 1:
				if f.next > 0 {
					e.Corrects = &statuslog.EventRef{Position: r.Uint64N(f.next)}
				}
			}
			events = append(events, e)
		}
		if len(events) == 0 {
			events = append(events, say(7, valid, recorded))
		}
		authority := []string{"A", "B"}[r.IntN(2)]
		switch r.IntN(8) {
		case 0:
			f.addNumber(recorded, authority, 1+r.Uint64N(f.numbers[authority]+1), r.IntN(2) == 0, events...)
		case 1:
			f.next += r.Uint64N(3) // positions that a session skipped
			fallthrough
		default:
			f.add(recorded, authority, events...)
		}
	}
	return f, leaves - r.IntN(leaves/2)
}

func TestStatusesStayTheSame(t *testing.T) {
	dropped, accepted := 0, 0
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 1))
		f, size := randomLog(r)
		s := plan(t, f, size)
		if s != nil {
			if err := s.Check(f, trustList()); err != nil {
				t.Fatalf("seed %d: Check(the plan) = %v, want nil", seed, err)
			}
			dropped += int(s.Leaves())
			checkSame(t, seed, f, f.without(s))
		}
		// Any other statement that Check accepts must preserve the statuses too.
		for range 4 {
			other := arbitrary(r, f, size)
			if other != nil && other.Check(f, trustList()) == nil {
				accepted++
				checkSame(t, seed, f, f.without(other))
			}
		}
	}
	if dropped < 60 || accepted < 8 {
		t.Errorf("%d leaves dropped by plan and %d other statements accepted: too few to show anything", dropped, accepted)
	}
}

// arbitrary drops one or two random leaves of the compacted part.
func arbitrary(r *rand.Rand, f *fakeLog, size int) *compaction.Statement {
	s := &compaction.Statement{Province: "310000", Session: 1, HistoryFrom: cutoff * day, Old: f.state(size)}
	drop := map[uint64]bool{}
	for range 1 + r.IntN(2) {
		leaf, _ := read(f.leaves[r.IntN(size)])
		drop[leaf.Position] = true
	}
	for _, p := range slices.Sorted(maps.Keys(drop)) {
		s.Dropped = append(s.Dropped, compaction.Range{From: p, Until: p + 1})
	}
	tree := statuslog.NewTree()
	for _, raw := range f.leaves[:size] {
		if leaf, _ := read(raw); !s.Drops(leaf.Position) {
			tree.Append(raw)
		}
	}
	s.New.Size, s.New.Root = tree.Size(), tree.Root()
	return s
}

func TestCheckRefuses(t *testing.T) {
	f := &fakeLog{}
	f.add(10, "A", say(1, suspended, 10))
	f.add(20, "A", say(1, valid, 20))
	f.add(30, "A", say(2, revoked, 30))
	f.addNumber(40, "A", 2, true, say(3, valid, 40)) // does not count
	f.add(950, "A", say(4, valid, 950))
	f.add(960, "B", until(say(5, revoked, 10), 20))
	f.add(970, "A", say(6, revoked, 30))
	size := len(f.leaves)
	for _, test := range []struct {
		name   string
		drops  []uint64
		change func(*compaction.Statement)
		want   trust.RefusalCode
	}{
		{"what may go", []uint64{0, 1}, nil, ""},
		{"half of a subject's story", []uint64{1}, nil, trust.WrongDrop},
		{"a revocation in force", []uint64{2}, nil, trust.WrongDrop},
		{"a leaf that does not count", []uint64{3}, nil, trust.WrongDrop},
		{"a recent leaf", []uint64{4}, nil, trust.WrongDrop},
		{"an authority's last number", []uint64{5}, nil, trust.WrongDrop},
		{"another old root", []uint64{0, 1}, func(s *compaction.Statement) { s.Old.Root[0]++ }, trust.RootMismatch},
		{"another new root", []uint64{0, 1}, func(s *compaction.Statement) { s.New.Root[0]++ }, trust.RootMismatch},
		{"a longer log", []uint64{0, 1}, func(s *compaction.Statement) { s.Old.Size++ }, trust.RootMismatch},
		{"a shorter log", []uint64{0, 1}, func(s *compaction.Statement) { s.Old.Size-- }, trust.RootMismatch},
		{"positions that were never given", []uint64{0, 1, 100}, nil, trust.RootMismatch},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := &compaction.Statement{Province: "310000", HistoryFrom: cutoff * day, Old: f.state(size)}
			for _, p := range test.drops {
				s.Dropped = append(s.Dropped, compaction.Range{From: p, Until: p + 1})
			}
			kept := f.without(s)
			s.New = kept.state(len(kept.leaves))
			s.New.Size = s.Old.Size - uint64(len(test.drops))
			if test.change != nil {
				test.change(s)
			}
			if err := s.Check(f, trustList()); codeOf(err) != test.want {
				t.Errorf("Check() = %v, want %q", err, test.want)
			}
		})
	}
	t.Run("an old part of a story in force", func(t *testing.T) {
		g := &fakeLog{}
		g.add(10, "A", say(1, suspended, 10))
		g.add(20, "A", say(1, valid, 20))
		g.add(30, "A", say(1, suspended, 30))
		s := &compaction.Statement{Province: "310000", HistoryFrom: cutoff * day, Old: g.state(3), Dropped: []compaction.Range{{From: 0, Until: 2}}}
		kept := g.without(s)
		s.New = kept.state(1)
		if err := s.Check(g, trustList()); codeOf(err) != trust.WrongDrop {
			t.Errorf("Check() = %v, want %s", err, trust.WrongDrop)
		}
	})
	t.Run("other bytes in what stays", func(t *testing.T) {
		s := plan(t, f, size)
		g := &fakeLog{leaves: slices.Clone(f.leaves), verified: f.verified}
		g.leaves[2], g.leaves[6] = g.leaves[6], g.leaves[2]
		if err := s.Check(g, trustList()); codeOf(err) != trust.RootMismatch {
			t.Errorf("Check(another order) = %v, want %s", err, trust.RootMismatch)
		}
	})
}

// Check rejects dropping a revocation whose expiry had already passed when it was stated.
func TestPlaceholderDatesDoNotExpire(t *testing.T) {
	for _, expires := range []trust.Time{-719_162, -25_569, -25_567, 1, 9, 10, 49, 50} { // days: of year 1, 1899-12-30, 1900-01-01, …
		f := &fakeLog{}
		f.add(50, "A", until(say(1, revoked, 10), expires))
		f.add(60, "A", say(2, revoked, 60))
		s := &compaction.Statement{Province: "310000", HistoryFrom: cutoff * day, Old: f.state(2), Dropped: []compaction.Range{{From: 0, Until: 1}}}
		s.New = f.without(s).state(1)
		if err := s.Check(f, trustList()); codeOf(err) != trust.WrongDrop {
			t.Errorf("expires on day %d: Check() = %v, want %s", expires, err, trust.WrongDrop)
		}
	}
}
