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

// A storeFixture has one Manager whose background work the test triggers itself.
type storeFixture struct {
	*testManager
	server *servers.Database // nil for the embedded store
}

var clusterSecret = [16]byte{1}

func (s storeFixture) execSQL(statements string) {
	s.t.Helper()
	if err := s.server.Exec(s.t.Context(), statements); err != nil {
		s.t.Fatal(err)
	}
}

// moveToFinalStore puts all records into their final store, and nowhere else.
func (s storeFixture) moveToFinalStore() storeFixture {
	s.t.Helper()
	if s.server != nil {
		if err := s.moveToDatabase(s.t.Context()); err != nil || len(s.store.Stats()) > 0 {
			s.t.Fatalf("moveToDatabase = %v, and leaves %v", err, s.store.Stats())
		}
	}

	return s
}

func testSearchReturnsEveryStoredField(t *testing.T, s storeFixture) {
	u := newRecordFrom(zhejiang, trust.Subject(bytes.Repeat([]byte{0xff}, 32)), 7, currentTime()-oneDay)
	u.Requester = welfareOffice
	u.Matter = "住宿登记"
	u.Case = strings.Repeat("x", wire.MaxUsageTextBytes)
	u.Reasons = []string{"query", "1", "copy", "answered", "law"}
	u.Purpose = strings.Repeat("𠮷", query.MaxPurposeChars)
	trusttest.Must(s.StoreQueryRecords([]wire.UsageRecord{u}))
	if got := s.moveToFinalStore().mustFind(u.Subject).Records; !reflect.DeepEqual(got, []wire.UsageRecord{u}) {
		t.Errorf("Find = %+v, want %+v", got, u)
	}

	q := newUsageQuery(shanghai, u.Subject, 9)
	q.Authority = welfareOffice
	for _, q := range []wire.UsageQuery{
		q,
		newUsageQuery(guangdong, u.Subject, 9),
		newUsageQuery(shanghai, subjectA, 9),
	} {
		assertCountWithoutGaps(t, trusttest.Must(s.Find(t.Context(), q)), 0)
	}
}

func testPagesHaveEachRecordOnce(t *testing.T, s storeFixture) {
	now := currentTime()
	var all, got []wire.UsageRecord
	for i := range 60 {
		verifier := []trust.Province{zhejiang, guangdong, "820000"}[i%3]
		all = append(all, newRecordFrom(verifier, subjectA, byte(60-i), now-trust.Time(i/4)*3*oneDay))
	}

	s.mustReceive(all[:42]...)
	s.moveToFinalStore().mustReceive(all[20:]...) // some come twice, and some a month late
	for _, settle := range []bool{false, true} {
		got = nil
		if settle {
			s.moveToFinalStore()
		}

		q := newUsageQuery(shanghai, subjectA, 7)
		for more := true; more; q.EndPosition = got[len(got)-1].Position() {
			page := trusttest.Must(s.Find(t.Context(), q)).Records
			got = append(got, page...)
			more = len(page) == 7
		}

		if !slices.EqualFunc(got, all, func(a, b wire.UsageRecord) bool { return a.Position() == b.Position() }) {
			t.Errorf("the pages have %d records, want all 60, the newest first", len(got))
		}
	}

	q := newUsageQuery(shanghai, subjectA, 100)
	q.StartTime = now - 9*oneDay
	q.EndPosition = wire.UsagePositionAfter(now - 3*oneDay)
	assertCountWithoutGaps(t, trusttest.Must(s.Find(t.Context(), q)), 12)
}

func testExpiredAndFutureRecordsAreDropped(t *testing.T, s storeFixture) {
	now := currentTime()
	kept, err := s.Receive(t.Context(), []wire.UsageRecord{
		newRecordFrom(zhejiang, subjectA, recordID(1), s.verdictsSince()-1),
		newRecordFrom(zhejiang, subjectA, recordID(2), now+365*oneDay),
		newRecordFrom(zhejiang, subjectA, recordID(3), now),
	})
	a := s.moveToFinalStore().mustFind(subjectA)
	if kept != 1 {
		t.Errorf("Receive() = %d, %v, want 1", kept, err)
	}

	if len(a.Records) != 1 {
		t.Errorf("len(Records) = %d, want 1", len(a.Records))
	}

	assertGap(t, a, zhejiang, now, gapMisdated)
	assertNoGap(t, a, guangdong, now)
}

func testQueryRecordsOutliveVerdictRecords(t *testing.T, s storeFixture) {
	now := currentTime()
	for id, age := range []trust.Time{1090, 1130} {
		s.cfg.Clock = func() time.Time { return time.Now().Add(-time.Duration(age*oneDay) * time.Second) }
		record := newRecordFrom(zhejiang, subjectA, byte(id), now-age*oneDay)
		trusttest.Must(s.StoreQueryRecords([]wire.UsageRecord{record}))
		s.mustReceive(newRecordFrom(guangdong, subjectA, recordID(9), now-age*oneDay))
	}

	s.cfg.Clock = time.Now
	s.moveToFinalStore().mustCleanUp()
	a := s.mustFind(subjectA)
	if len(a.Records) != 1 {
		t.Fatalf("len(Records) = %d, want 1", len(a.Records))
	}

	if a.Records[0].VerifierProvince != zhejiang {
		t.Errorf("Records[0].VerifierProvince = %v, want %v", a.Records[0].VerifierProvince, zhejiang)
	}

	if len(a.Gaps) != 0 {
		t.Errorf("Gaps = %+v, want none", a.Gaps)
	}

	if a.QueriesSince > now-1090*oneDay {
		t.Errorf("QueriesSince = %v, want at most %v", a.QueriesSince, now-1090*oneDay)
	}

	s.cfg.VerdictRetention = 1200 * 24 * time.Hour
	if a := s.mustFind(subjectA); len(a.Records) != 1 {
		t.Errorf("with a longer retention the answer is %+v, want the others deleted", a)
	}
}

func testCleanupDeletesExpiredRecords(t *testing.T, s storeFixture) {
	then := currentTime() - 100*oneDay // its whole partition is older than 90 days
	s.mustReceive(
		newRecordFrom(zhejiang, subjectA, recordID(1), then),
		newRecordFrom(zhejiang, subjectA, recordID(2), currentTime()),
	)
	s.moveToFinalStore().cfg.VerdictRetention /= 2
	s.mustCleanUp()
	assertCountWithoutGaps(t, s.mustFind(subjectA), 1)
	s.cfg.VerdictRetention *= 2
	a := s.mustFind(subjectA)
	if len(a.Records) != 1 {
		t.Errorf("with the old retention: len(Records) = %d, want 1", len(a.Records))
	}

	assertGap(t, a, zhejiang, then, anyCause)
}

// Each subtest gives usage records to a new node with an empty Pebble store, and checks what a
// search returns. TestPostgreSQL must run the same subtests.
func TestEmbeddedStore(t *testing.T) {
	run := func(name string, test func(*testing.T, storeFixture)) {
		t.Run(name, func(t *testing.T) { test(t, storeFixture{testManager: openManager(t, shanghai, defaultConfig)}) })
	}

	run("a search returns every stored field", testSearchReturnsEveryStoredField)
	run("pages have each record once", testPagesHaveEachRecordOnce)
	run("expired and future records are dropped", testExpiredAndFutureRecordsAreDropped)
	run("query records outlive verdict records", testQueryRecordsOutliveVerdictRecords)
	run("cleanup deletes expired records", testCleanupDeletesExpiredRecords)
}
