package records

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

var one, two = trust.Subject{1}, trust.Subject{2}

func TestAVerdictLeavesARecord(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, sh, asIs)
		d.run(&provinces{})
		d.Judged(judged(sh, one, verdict.Invalid), welfare)
		d.Judged(judged(sh, two, verdict.Valid), "")
		d.Judged(&verdict.Verdict{Result: verdict.Invalid, Subject: one}, "")                        // no proven issuer
		d.Judged(&verdict.Verdict{Result: verdict.Valid, Issuer: &verdict.Issuer{Province: sh}}, "") // it has no subject
		now := trust.TimeOf(time.Now())
		later(2 * flushInterval)

		got := d.ask(sh, one, 10)
		if len(got) != 1 {
			t.Fatalf("%d records, want 1", len(got))
		}
		u := got[0]
		if u.Time != now || u.Verifier != sh || u.Asker != welfare || u.Home != sh || u.Authority != police ||
			u.Result != wire.UseInvalid || !slices.Equal(u.Reasons, []string{"credential-revoked"}) || u.ID == [16]byte{} {
			t.Errorf("record %+v", u)
		}
		if got := d.ask(sh, two, 10); len(got) != 1 || got[0].Asker != "" || got[0].Result != wire.UseValid {
			t.Errorf("records %+v, want one of a valid credential that nobody named asked about", got)
		}
		if got := d.ask(zj, one, 10); len(got) != 0 {
			t.Errorf("records of another province's credential: %+v, want none", got)
		}
		q := about(sh, one, 10)
		q.Authority = welfare
		if got, err := d.Held(t.Context(), q); len(got) != 0 || err != nil {
			t.Errorf("records of another authority's credential: %+v, %v, want none", got, err)
		}
	})
}

// Queued records survive a clean restart.
func TestStoppingLosesNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, sh, asIs)
		d.run(&provinces{})
		d.Judged(judged(sh, one, verdict.Valid), "")
		d.close()
		if _, err := d.Receive(t.Context(), []wire.Use{told(zj, one, 1, d.Since()+1)}); !errors.Is(err, errClosed) {
			t.Errorf("Take after Close = %v, want %v", err, errClosed)
		}
		again := open(t, sh, func(cfg *Config) { cfg.FS = d.cfg.FS })
		if got := again.ask(sh, one, 10); len(got) != 1 {
			t.Errorf("%d records after a restart, want 1", len(got))
		}
	})
}

// Pages return each record once and unchanged, newest first.
func TestPages(t *testing.T) {
	bubble(t, func(t *testing.T) {
		later(200 * 24 * time.Hour)
		d := open(t, sh, asIs)
		now := trust.TimeOf(time.Now())
		var all []wire.Use
		for i := range 60 {
			verifier := []trust.Province{zj, gd, "AT"}[i%3]
			all = append(all, told(verifier, one, byte(i+1), now-trust.Time(i/2)*3*aDay)) // pairs at one time
			all = append(all, told(verifier, two, byte(i+1), now))
		}
		for range 2 { // it came twice
			if kept, err := d.Receive(t.Context(), all); kept != len(all) || err != nil {
				t.Fatalf("Take = %d, %v, want %d", kept, err, len(all))
			}
		}
		var ids []byte
		q := about(sh, one, 7)
		for {
			page, err := d.Held(t.Context(), q)
			if err != nil {
				t.Fatal(err)
			}
			for i := range page {
				ids = append(ids, page[i].ID[0])
				if i > 0 && page[i-1].Position().Compare(page[i].Position()) <= 0 {
					t.Errorf("record %d is not before record %d", ids[len(ids)-2], ids[len(ids)-1])
				}
				q.Before = page[i].Position()
			}
			if len(page) < 7 {
				break
			}
		}
		slices.Sort(ids)
		if len(ids) != 60 || len(slices.Compact(ids)) != 60 {
			t.Errorf("%d records on all pages, want 60 different ones", len(ids))
		}
		q = about(sh, one, 100)
		q.From, q.Before = now-10*aDay, wire.UsesUntil(now-3*aDay)
		if got, err := d.Held(t.Context(), q); err != nil || len(got) != 6 {
			t.Errorf("%d records, %v from 3 to 10 days ago, want 6", len(got), err)
		}
	})
}

// A province cannot write into the distant past or the future of another's records.
func TestTimesAreBounded(t *testing.T) {
	bubble(t, func(t *testing.T) {
		later(200 * 24 * time.Hour)
		d := open(t, sh, asIs)
		now := trust.TimeOf(time.Now())
		kept, err := d.Receive(t.Context(), []wire.Use{told(zj, one, 1, d.Since()-1), told(zj, one, 2, now.Add(maxSkew)+1), told(zj, one, 3, now)})
		if got := d.ask(sh, one, 10); kept != 1 || err != nil || len(got) != 1 || got[0].ID[0] != 3 {
			t.Errorf("Take = %d, %v, records %v, want the third alone", kept, err, got)
		}
	})
}

func TestHandOver(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home, abroad := open(t, sh, asIs), open(t, zj, asIs)
		to := &provinces{at: map[trust.Province]*testKeeper{sh: home}, err: errors.New("out of reach")}
		abroad.run(to)
		const many = wire.MaxUses + 10
		for range many {
			abroad.Judged(judged(sh, one, verdict.Valid), welfare)
		}
		later(time.Minute)
		if got := home.ask(sh, one, 10); len(got) != 0 {
			t.Errorf("%d records at home, want none yet", len(got))
		}
		if got := abroad.counted("hutong_use_records_waiting_seconds", string(sh)); got != 60 {
			t.Errorf("the oldest record waits for %v s, want 60", got)
		}
		to.fail(nil)
		later(20 * time.Second)
		if got := home.counted("hutong_use_records_total", eventReceived); got != many {
			t.Errorf("%v records came home, want %d", got, many)
		}
		if got := home.ask(sh, one, 1); len(got) != 1 || got[0].Verifier != zj || got[0].Asker != welfare {
			t.Errorf("record %+v, want one of %s", got, zj)
		}
		// The province that judged keeps nothing of another's credentials.
		for _, space := range []byte{spaceKept, spaceWaiting} {
			if owners, err := abroad.store.owners(space, space); err != nil || len(owners) != 0 {
				t.Errorf("space %c still holds records of %v, %v", space, owners, err)
			}
		}
		if got := abroad.counted("hutong_use_records_waiting_seconds", string(sh)); got != 0 {
			t.Errorf("a record waits for %v s, want none", got)
		}
	})
}

// The next cleanup removes delivered records from the files on disk.
func TestNothingStaysAbroad(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var subject trust.Subject
		_, _ = rand.Read(subject[:])
		home, abroad := open(t, sh, asIs), open(t, zj, asIs)
		to := &provinces{at: map[trust.Province]*testKeeper{sh: home}, err: errors.New("out of reach")}
		abroad.run(to)
		abroad.Judged(judged(sh, subject, verdict.Valid), "")
		later(2 * flushInterval)
		if err := abroad.store.db.Flush(); err != nil {
			t.Fatal(err)
		}
		if !abroad.files(subject[:]) {
			t.Fatal("the record is in no file before it is handed over: the test looks for the wrong thing")
		}
		to.fail(nil)
		later(20 * time.Second)
		if err := abroad.cleanup(t.Context(), trust.TimeOf(time.Now())); err != nil {
			t.Fatal(err)
		}
		later(time.Second) // files that are no longer needed are removed in the background
		if len(home.ask(sh, subject, 1)) != 1 || abroad.files(subject[:]) {
			t.Error("the record is not at home alone")
		}
	})
}

// A malformed record does not block others.
func TestOddRecord(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home, abroad := open(t, sh, asIs), open(t, zj, asIs)
		abroad.run(&provinces{at: map[trust.Province]*testKeeper{sh: home}})
		odd := judged(sh, one, verdict.Valid)
		odd.Issuer.Authority = strings.Repeat("x", 1000)
		abroad.Judged(odd, "")
		abroad.Judged(judged(sh, one, verdict.Valid), "")
		later(20 * time.Second)
		if got := home.ask(sh, one, 10); len(got) != 1 || abroad.counted("hutong_use_records_lost_total", lostRefused) != 1 {
			t.Errorf("%d records at home, want the good one, and the other counted as lost", len(got))
		}
	})
}

// TestCodesFit: every reason that a verdict can have fits into a record.
func TestCodesFit(t *testing.T) {
	for _, reason := range verdict.Table() {
		code := reason.Code
		u := told(zj, one, 1, 1)
		u.Reasons = []string{string(code)}
		if err := u.Check(); err != nil {
			t.Errorf("%s: %v", code, err)
		}
	}
}

// fakeMembers are the other nodes of a cluster. A nil one does not respond.
type fakeMembers map[string]*testKeeper

func (f fakeMembers) Others() (ids []string) {
	for id := range f {
		ids = append(ids, id)
	}
	return ids
}

func (f fakeMembers) QueryUses(ctx context.Context, id string, q wire.UseQuery) ([]wire.Use, error) {
	if f[id] == nil {
		return nil, errors.New("out of reach")
	}
	return f[id].Held(ctx, q)
}

// Find merges the records of all nodes and names those that did not respond.
func TestFind(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a, b := open(t, sh, asIs), open(t, sh, asIs)
		now := trust.TimeOf(time.Now())
		for _, c := range []struct {
			at *testKeeper
			id byte
		}{{a, 1}, {a, 2}, {b, 2}, {b, 3}} { // the answer to the second was lost, and it went to the other node as well
			if _, err := c.at.Receive(t.Context(), []wire.Use{told(zj, one, c.id, now+trust.Time(c.id)-10)}); err != nil {
				t.Fatal(err)
			}
		}
		found, missing, err := a.Find(t.Context(), about(sh, one, 10), fakeMembers{"b": b, "d": nil, "c": nil})
		if err != nil || len(found) != 3 || found[0].ID[0] != 3 || found[2].ID[0] != 1 {
			t.Errorf("Find = %v, %v, want records 3, 2 and 1", found, err)
		}
		if !slices.Equal(missing, []string{"c", "d"}) {
			t.Errorf("missing %v, want c and d", missing)
		}
		locked := open(t, sh, func(cfg *Config) { cfg.Node, cfg.FS = "e", a.cfg.FS })
		found, missing, err = locked.Find(t.Context(), about(sh, one, 10), fakeMembers{"a": a, "b": b})
		if err != nil || len(found) != 3 || !slices.Equal(missing, []string{"e"}) {
			t.Errorf("Find of a node whose own store is not open = %v, %v, %v, want three records, and e missing", found, missing, err)
		}
	})
}

// No record, and no line of the log, has more of a credential than its subject.
func TestNothingElseIsWritten(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, zj, asIs)
		to := &provinces{err: errors.New("out of reach")}
		d.run(to)
		v := judged(sh, one, verdict.Invalid)
		v.Credential = &verdict.Credential{Digest: trust.Digest{0xee}, Face: []verdict.Claim{{Name: "姓名", Value: "张三"}}}
		d.Judged(v, "")
		later(time.Minute)
		_, uses, err := d.store.first(ownerOf(spaceWaiting, sh), 10)
		if err != nil || len(uses) != 1 {
			t.Fatalf("%d records wait, %v, want 1", len(uses), err)
		}
		uses[0].ID = [16]byte{}
		want := wire.Use{Time: v.EvaluatedAt, Verifier: zj, Home: sh, Authority: police, Subject: one, Result: wire.UseInvalid, Reasons: []string{"credential-revoked"}}
		if got := uses[0]; !slices.Equal(got.Reasons, want.Reasons) || got.Position() != want.Position() || got.Subject != want.Subject || got.Asker != "" {
			t.Errorf("record %+v, want %+v", got, want)
		}
		if strings.Contains(d.log.String(), one.String()) {
			t.Errorf("the log names the subject: %s", d.log)
		}
	})
}
