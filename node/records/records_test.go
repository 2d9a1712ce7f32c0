package records

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

var (
	subjectA = trust.Subject{1}
	subjectB = trust.Subject{2}
)

// Only a verdict with an issuer and a subject leaves a record. The police issued both credentials,
// and the invalid one is revoked.
func TestAVerdictLeavesARecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := openManager(t, shanghai, defaultConfig)
		m.startWithDeliverer(&fakeNetwork{})
		m.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Invalid), welfareOffice)
		m.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectB, verdict.Valid), noRequester)
		withoutIssuer := &verdict.Verdict{Result: verdict.Invalid, Subject: subjectA}
		withoutSubject := &verdict.Verdict{Result: verdict.Valid, Issuer: &verdict.Issuer{Province: shanghai}}
		m.RecordVerdict(withoutIssuer, noRequester)
		m.RecordVerdict(withoutSubject, noRequester)
		now := trust.TimeOf(time.Now())
		advanceClock(2 * flushInterval)

		got := m.localRecordsUpTo(shanghai, subjectA, 10)
		if len(got) != 1 {
			t.Fatalf("%d records, want 1", len(got))
		}

		u := got[0]
		if u.Time != now {
			t.Errorf("Time = %v, want %v", u.Time, now)
		}

		if u.VerifierProvince != shanghai {
			t.Errorf("VerifierProvince = %v, want %v", u.VerifierProvince, shanghai)
		}

		if u.Requester != welfareOffice {
			t.Errorf("Requester = %v, want %v", u.Requester, welfareOffice)
		}

		if u.HomeProvince != shanghai {
			t.Errorf("HomeProvince = %v, want %v", u.HomeProvince, shanghai)
		}

		if u.Authority != police {
			t.Errorf("Authority = %v, want %v", u.Authority, police)
		}

		if u.Result != wire.UsageInvalid {
			t.Errorf("Result = %v, want %v", u.Result, wire.UsageInvalid)
		}

		if !slices.Equal(u.Reasons, []string{"credential-revoked"}) {
			t.Errorf("Reasons = %q, want only credential-revoked", u.Reasons)
		}

		if u.ID == [16]byte{} {
			t.Error("ID is not set")
		}

		got = m.localRecordsUpTo(shanghai, subjectB, 10)
		if len(got) != 1 {
			t.Fatalf("second subject: len(got) = %d, want 1", len(got))
		}

		if got[0].Requester != "" {
			t.Errorf("second subject: got[0].Requester = %q, want none", got[0].Requester)
		}

		if got[0].Result != wire.UsageValid {
			t.Errorf("second subject: got[0].Result = %v, want %v", got[0].Result, wire.UsageValid)
		}

		if got := m.localRecordsUpTo(zhejiang, subjectA, 10); len(got) != 0 {
			t.Errorf("records of another province's credential: %+v, want none", got)
		}

		q := newUsageQuery(shanghai, subjectA, 10)
		q.Authority = welfareOffice
		if got, err := m.findLocalRecords(t.Context(), q); len(got) != 0 || err != nil {
			t.Errorf("records of another authority's credential: %+v, %v, want none", got, err)
		}
	})
}

// Queued records survive a clean restart.
func TestStoppingLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := openManager(t, shanghai, defaultConfig)
		m.startWithDeliverer(&fakeNetwork{})
		m.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		m.close()
		_, err := m.Receive(t.Context(), []wire.UsageRecord{
			newRecordFrom(zhejiang, subjectA, recordID(1), m.verdictsSince()+1),
		})
		if !errors.Is(err, errClosed) {
			t.Errorf("Receive after Close = %v, want %v", err, errClosed)
		}

		again := openManager(t, shanghai, func(cfg *Config) { cfg.FS = m.cfg.FS })
		if got := again.localRecordsUpTo(shanghai, subjectA, 10); len(got) != 1 {
			t.Errorf("%d records after a restart, want 1", len(got))
		}
	})
}

func TestRecordsReachTheirHomeAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home := openManager(t, shanghai, defaultConfig)
		abroad := openManager(t, zhejiang, defaultConfig)
		network := newBrokenNetwork(home)
		abroad.startWithDeliverer(network)
		const many = wire.MaxUsageRecords + 10
		for range many {
			abroad.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), welfareOffice)
		}

		advanceClock(time.Minute)
		if got := home.localRecordsUpTo(shanghai, subjectA, 10); len(got) != 0 {
			t.Errorf("%d records at home, want none yet", len(got))
		}

		if got := abroad.metricValue("hutong_use_records_waiting_seconds", string(shanghai)); got != 60 {
			t.Errorf("the oldest record waits for %v s, want 60", got)
		}

		network.repair()
		advanceClock(2 * abroad.cfg.SendInterval)
		if got := home.metricValue("hutong_use_records_total", eventReceived); got != many {
			t.Errorf("%v records came home, want %d", got, many)
		}

		got := home.localRecordsUpTo(shanghai, subjectA, 1)
		if len(got) != 1 {
			t.Fatalf("len(got) = %d, want 1", len(got))
		}

		if got[0].VerifierProvince != zhejiang {
			t.Errorf("got[0].VerifierProvince = %v, want %v", got[0].VerifierProvince, zhejiang)
		}

		if got[0].Requester != welfareOffice {
			t.Errorf("got[0].Requester = %v, want %v", got[0].Requester, welfareOffice)
		}

		// The province that judged keeps nothing of another's credentials.
		left := abroad.undeliveredRecords()
		shares := abroad.store.Stats()
		if len(left)+len(shares) != 0 {
			t.Errorf("%d records and %d shares are left", len(left), len(shares))
		}

		if got := abroad.metricValue("hutong_use_records_waiting_seconds", string(shanghai)); got != 0 {
			t.Errorf("a record waits for %v s, want none", got)
		}
	})
}

// The next cleanup removes delivered records from the files on disk.
func TestNothingStaysAbroad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var subject trust.Subject
		_, _ = rand.Read(subject[:])
		home := openManager(t, shanghai, defaultConfig)
		abroad := openManager(t, zhejiang, defaultConfig)
		network := newBrokenNetwork(home)
		abroad.startWithDeliverer(network)
		abroad.RecordVerdict(newVerdictOnLicenceOf(shanghai, subject, verdict.Valid), noRequester)
		advanceClock(2 * flushInterval)
		if !abroad.diskContains(subject[:]) {
			t.Fatal("the record is in no file before it is handed over: the test looks for the wrong thing")
		}

		network.repair()
		advanceClock(2 * abroad.cfg.SendInterval)
		advanceClock(cleanupInterval)
		advanceClock(time.Second) // files that are no longer needed are removed in the background
		if got := home.localRecordsUpTo(shanghai, subject, 1); len(got) != 1 {
			t.Errorf("%d records at home, want 1", len(got))
		}

		if abroad.diskContains(subject[:]) {
			t.Error("the subject is still on the verifier's disk")
		}
	})
}

// A malformed record does not block others.
func TestMalformedRecordBlocksNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home := openManager(t, shanghai, defaultConfig)
		abroad := openManager(t, zhejiang, defaultConfig)
		abroad.startWithDeliverer(&fakeNetwork{managers: map[trust.Province]*testManager{shanghai: home}})
		odd := newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid)
		odd.Issuer.Authority = strings.Repeat("x", 1000)
		abroad.RecordVerdict(odd, noRequester)
		abroad.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		advanceClock(2 * abroad.cfg.SendInterval)
		got := home.localRecordsUpTo(shanghai, subjectA, 10)
		if len(got) != 1 {
			t.Errorf("%d records at home, want only the good one", len(got))
		}

		if lost := abroad.metricValue("hutong_use_records_lost_total", lostRefused); lost != 1 {
			t.Errorf("%v records count as refused, want 1", lost)
		}
	})
}

// No reason code is too long for a usage record.
func TestEveryReasonCodeFitsARecord(t *testing.T) {
	for _, reason := range verdict.AllReasons() {
		code := reason.Code
		u := newRecordFrom(zhejiang, subjectA, recordID(1), 1)
		u.Reasons = []string{string(code)}
		if err := u.Validate(); err != nil {
			t.Errorf("%s: %v", code, err)
		}
	}
}

// The record of a verdict on a revoked credential has its subject and the reason's code, but no
// requester. The log does not name the subject.
func TestNothingElseIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := openManager(t, zhejiang, defaultConfig)
		network := &fakeNetwork{err: errors.New("out of reach")}
		m.startWithDeliverer(network)
		v := newVerdictOnLicenceOf(shanghai, subjectA, verdict.Invalid)
		v.Credential = &verdict.Credential{
			Digest: trust.Digest{0xee},
			Fields: []verdict.Claim{{Name: "姓名", Value: "张三"}},
		}
		m.RecordVerdict(v, noRequester)
		advanceClock(time.Minute)
		uses := m.undeliveredRecords()
		if len(uses) != 1 {
			t.Fatalf("%d records wait, want 1", len(uses))
		}

		uses[0].ID = [16]byte{}
		want := wire.UsageRecord{
			Time:             v.EvaluatedAt,
			VerifierProvince: zhejiang,
			HomeProvince:     shanghai,
			Authority:        police,
			Subject:          subjectA,
			Result:           wire.UsageInvalid,
			Reasons:          []string{"credential-revoked"},
		}
		got := uses[0]
		if !slices.Equal(got.Reasons, want.Reasons) {
			t.Errorf("Reasons = %v, want %v", got.Reasons, want.Reasons)
		}

		if want := want.Position(); got.Position() != want {
			t.Errorf("Position() = %v, want %v", got.Position(), want)
		}

		if got.Subject != want.Subject {
			t.Errorf("Subject = %v, want %v", got.Subject, want.Subject)
		}

		if got.Requester != "" {
			t.Errorf("Requester = %q, want none", got.Requester)
		}

		if strings.Contains(m.log.String(), subjectA.String()) {
			t.Errorf("the log names the subject: %s", m.log)
		}
	})
}
