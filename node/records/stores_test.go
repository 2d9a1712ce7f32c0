package records

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A suite drives one Keeper by hand.
type suite struct {
	*testKeeper
	server *servers.Database // nil for the embedded store
}

var secret = [16]byte{1}

func (s suite) sql(statements string) {
	s.t.Helper()
	if err := s.server.Exec(s.t.Context(), statements); err != nil {
		s.t.Fatal(err)
	}
}

// move does one round of the leader's work.
func (s suite) move() error {
	marks, err := s.readDatabase(s.t.Context())
	if err != nil {
		return err
	}
	return s.feed(s.t.Context(), marks)
}

// settled puts all records into their final store, and nowhere else.
func (s suite) settled() suite {
	s.t.Helper()
	var err error
	for _, stock := range s.store.Stocks() {
		if s.server == nil {
			err = errors.Join(err, s.rewrite(s.t.Context(), stock.Shelf, ""))
		} else {
			err = errors.Join(err, s.move(), s.store.Drop(s.t.Context(), stock.Shelf, nil))
		}
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return s
}

var forBothStores = map[string]func(*testing.T, suite){
	"every field survives": func(t *testing.T, s suite) {
		u := told(zj, trust.Subject(bytes.Repeat([]byte{0xff}, 32)), 7, present()-aDay)
		u.Asker, u.Matter, u.Case, u.Reasons = welfare, "住宿登记", strings.Repeat("x", wire.MaxUseText), []string{"question", "1", "copy", "answered", "law"}
		trusttest.Must(s.Asked([]wire.Use{u}))
		if got := s.settled().find(u.Subject).Uses; !reflect.DeepEqual(got, []wire.Use{u}) {
			t.Errorf("Find = %+v, want %+v", got, u)
		}
		q := about(sh, u.Subject, 9)
		q.Authority = welfare
		for _, q := range []wire.UseQuery{q, about(gd, u.Subject, 9), about(sh, one, 9)} {
			wantAll(t, trusttest.Must(s.Find(t.Context(), q)), 0)
		}
	},
	"pages have each record once": func(t *testing.T, s suite) {
		now := present()
		var all, got []wire.Use
		for i := range 60 {
			all = append(all, told([]trust.Province{zj, gd, "820000"}[i%3], one, byte(60-i), now-trust.Time(i/4)*3*aDay))
		}
		s.receive(all[:42]...)
		s.settled().receive(all[20:]...) // some come twice, and some a month late
		for _, settle := range []bool{false, true} {
			if got = nil; settle {
				s.settled()
			}
			for q, more := about(sh, one, 7), true; more; q.Before = got[len(got)-1].Position() {
				page := trusttest.Must(s.Find(t.Context(), q)).Uses
				got, more = append(got, page...), len(page) == 7
			}
			if !slices.EqualFunc(got, all, func(a, b wire.Use) bool { return a.Position() == b.Position() }) {
				t.Errorf("the pages have %d records, want all 60, the newest first", len(got))
			}
		}
		q := about(sh, one, 100)
		q.From, q.Before = now-9*aDay, wire.UsesUntil(now-3*aDay)
		wantAll(t, trusttest.Must(s.Find(t.Context(), q)), 12)
	},
	"times are bounded": func(t *testing.T, s suite) {
		now := present()
		kept, err := s.Receive(t.Context(), []wire.Use{told(zj, one, 1, s.Since()-1), told(zj, one, 2, now+365*aDay), told(zj, one, 3, now)})
		if a := s.settled().find(one); kept != 1 || len(a.Uses) != 1 || !a.names(zj, now, gapMisdated) || a.names(gd, now, "") {
			t.Errorf("Receive = %d, %v, answer %+v, want the third record and a gap of its sender", kept, err, a)
		}
	},
	"old days are deleted": func(t *testing.T, s suite) {
		then := present() - 100*aDay
		s.receive(told(zj, one, 1, then), told(zj, one, 2, present()))
		s.settled().cfg.Keep /= 2
		if s.cleanup(); s.server != nil {
			trusttest.Must(0, s.expireDatabase(t.Context()))
		}
		wantAll(t, s.find(one), 1)
		s.cfg.Keep *= 2
		if a := s.find(one); len(a.Uses) != 1 || !a.names(zj, then, "") {
			t.Errorf("with the old retention, the answer is %+v, want one record and a gap", a)
		}
	},
}

func TestEmbeddedStore(t *testing.T) {
	for name, test := range forBothStores {
		t.Run(name, func(t *testing.T) { test(t, suite{testKeeper: open(t, sh, asIs)}) })
	}
}
