package records

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A suite drives one Manager by hand.
type suite struct {
	*testManager
	server *servers.Database // nil for the embedded store
}

var secret = [16]byte{1}

func (s suite) sql(statements string) {
	s.t.Helper()
	if err := s.server.Exec(s.t.Context(), statements); err != nil {
		s.t.Fatal(err)
	}
}

// settled puts all records into their final store, and nowhere else.
func (s suite) settled() suite {
	s.t.Helper()
	if s.server != nil {
		if err := s.moveToDatabase(s.t.Context()); err != nil || len(s.store.Stats()) > 0 {
			s.t.Fatalf("moveToDatabase = %v, and leaves %v", err, s.store.Stats())
		}
	}

	return s
}

var forBothStores = map[string]func(*testing.T, suite){
	"every field survives": func(t *testing.T, s suite) {
		u := told(zj, trust.Subject(bytes.Repeat([]byte{0xff}, 32)), 7, present()-aDay)
		u.Requester = welfare
		u.Matter = "住宿登记"
		u.Case = strings.Repeat("x", wire.MaxUsageTextBytes)
		u.Reasons = []string{"query", "1", "copy", "answered", "law"}
		u.Purpose = strings.Repeat("𠮷", query.MaxPurposeChars)
		trusttest.Must(s.StoreQueryRecords([]wire.UsageRecord{u}))
		if got := s.settled().find(u.Subject).Records; !reflect.DeepEqual(got, []wire.UsageRecord{u}) {
			t.Errorf("Find = %+v, want %+v", got, u)
		}

		q := about(sh, u.Subject, 9)
		q.Authority = welfare
		for _, q := range []wire.UsageQuery{q, about(gd, u.Subject, 9), about(sh, one, 9)} {
			wantAll(t, trusttest.Must(s.Find(t.Context(), q)), 0)
		}
	},
	"pages have each record once": func(t *testing.T, s suite) {
		now := present()
		var all, got []wire.UsageRecord
		for i := range 60 {
			all = append(
				all,
				told([]trust.Province{zj, gd, "820000"}[i%3], one, byte(60-i), now-trust.Time(i/4)*3*aDay),
			)
		}

		s.receive(all[:42]...)
		s.settled().receive(all[20:]...) // some come twice, and some a month late
		for _, settle := range []bool{false, true} {
			got = nil
			if settle {
				s.settled()
			}

			for q, more := about(sh, one, 7), true; more; q.EndPosition = got[len(got)-1].Position() {
				page := trusttest.Must(s.Find(t.Context(), q)).Records
				got = append(got, page...)
				more = len(page) == 7
			}

			if !slices.EqualFunc(got, all, func(a, b wire.UsageRecord) bool { return a.Position() == b.Position() }) {
				t.Errorf("the pages have %d records, want all 60, the newest first", len(got))
			}
		}

		q := about(sh, one, 100)
		q.StartTime = now - 9*aDay
		q.EndPosition = wire.UsagePositionAfter(now - 3*aDay)
		wantAll(t, trusttest.Must(s.Find(t.Context(), q)), 12)
	},
	"times are bounded": func(t *testing.T, s suite) {
		now := present()
		kept, err := s.Receive(t.Context(), []wire.UsageRecord{
			told(zj, one, 1, s.Since()-1),
			told(zj, one, 2, now+365*aDay),
			told(zj, one, 3, now),
		})
		a := s.settled().find(one)
		if kept != 1 || len(a.Records) != 1 || !a.names(zj, now, gapMisdated) || a.names(gd, now, "") {
			t.Errorf("Receive = %d, %v, answer %+v, want the third record and a gap of its sender", kept, err, a)
		}
	},
	"queries outlive verdicts": func(t *testing.T, s suite) {
		now := present()
		for id, age := range []trust.Time{1090, 1130} {
			s.cfg.Clock = func() time.Time { return time.Now().Add(-time.Duration(age*aDay) * time.Second) }
			trusttest.Must(s.StoreQueryRecords([]wire.UsageRecord{told(zj, one, byte(id), now-age*aDay)}))
			s.receive(told(gd, one, 9, now-age*aDay))
		}

		s.cfg.Clock = time.Now
		s.settled().cleanup()
		a := s.find(one)
		if len(a.Records) != 1 || a.Records[0].VerifierProvince != zj || len(a.Gaps) != 0 ||
			a.QueriesSince > now-1090*aDay {
			t.Errorf("the answer is %+v, want only the query of less than three years ago", a)
		}

		s.cfg.VerdictRetention = 1200 * 24 * time.Hour
		if a := s.find(one); len(a.Records) != 1 {
			t.Errorf("with a longer retention the answer is %+v, want the others deleted", a)
		}
	},
	"old days are deleted": func(t *testing.T, s suite) {
		then := present() - 100*aDay // its whole partition is older than 90 days
		s.receive(told(zj, one, 1, then), told(zj, one, 2, present()))
		s.settled().cfg.VerdictRetention /= 2
		s.cleanup()
		wantAll(t, s.find(one), 1)
		s.cfg.VerdictRetention *= 2
		if a := s.find(one); len(a.Records) != 1 || !a.names(zj, then, "") {
			t.Errorf("with the old retention, the answer is %+v, want one record and a gap", a)
		}
	},
}

func TestEmbeddedStore(t *testing.T) {
	for name, test := range forBothStores {
		t.Run(name, func(t *testing.T) { test(t, suite{testManager: open(t, sh, asIs)}) })
	}
}
