package records

import (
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

var (
	one = trust.Subject{1}
	two = trust.Subject{2}
)

func TestAVerdictLeavesARecord(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, sh, asIs)
		d.run(&provinces{})
		d.RecordVerdict(judged(sh, one, verdict.Invalid), welfare)
		d.RecordVerdict(judged(sh, two, verdict.Valid), "")
		d.RecordVerdict(&verdict.Verdict{Result: verdict.Invalid, Subject: one}, "") // no proven issuer

		// it has no subject
		d.RecordVerdict(&verdict.Verdict{Result: verdict.Valid, Issuer: &verdict.Issuer{Province: sh}}, "")
		now := trust.TimeOf(time.Now())
		later(2 * flushInterval)

		got := d.ask(sh, one, 10)
		if len(got) != 1 {
			t.Fatalf("%d records, want 1", len(got))
		}

		u := got[0]
		if u.Time != now ||
			u.VerifierProvince != sh ||
			u.Requester != welfare ||
			u.HomeProvince != sh ||
			u.Authority != police ||
			u.Result != wire.UsageInvalid ||
			!slices.Equal(u.Reasons, []string{"credential-revoked"}) ||
			u.ID == [16]byte{} {
			t.Errorf("record %+v", u)
		}

		if got := d.ask(sh, two, 10); len(got) != 1 || got[0].Requester != "" || got[0].Result != wire.UsageValid {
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
		d.RecordVerdict(judged(sh, one, verdict.Valid), "")
		d.close()
		if _, err := d.Receive(
			t.Context(),
			[]wire.UsageRecord{told(zj, one, 1, d.Since()+1)},
		); !errors.Is(
			err,
			errClosed,
		) {
			t.Errorf("Take after Close = %v, want %v", err, errClosed)
		}

		again := open(t, sh, func(cfg *Config) { cfg.FS = d.cfg.FS })
		if got := again.ask(sh, one, 10); len(got) != 1 {
			t.Errorf("%d records after a restart, want 1", len(got))
		}
	})
}

func TestDelivery(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home := open(t, sh, asIs)
		abroad := open(t, zj, asIs)
		to := &provinces{at: map[trust.Province]*testManager{sh: home}, err: errors.New("out of reach")}
		abroad.run(to)
		const many = wire.MaxUsageRecords + 10
		for range many {
			abroad.RecordVerdict(judged(sh, one, verdict.Valid), welfare)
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

		if got := home.ask(sh, one, 1); len(got) != 1 || got[0].VerifierProvince != zj || got[0].Requester != welfare {
			t.Errorf("record %+v, want one of %s", got, zj)
		}

		// The province that judged keeps nothing of another's credentials.
		left := abroad.outgoing()
		shares := abroad.store.Stats()
		if len(left)+len(shares) != 0 {
			t.Errorf("%d records and %d shares are left", len(left), len(shares))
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
		home := open(t, sh, asIs)
		abroad := open(t, zj, asIs)
		to := &provinces{at: map[trust.Province]*testManager{sh: home}, err: errors.New("out of reach")}
		abroad.run(to)
		abroad.RecordVerdict(judged(sh, subject, verdict.Valid), "")
		later(2 * flushInterval)
		if !abroad.files(subject[:]) {
			t.Fatal("the record is in no file before it is handed over: the test looks for the wrong thing")
		}

		to.fail(nil)
		later(20 * time.Second)
		later(cleanupInterval)
		later(time.Second) // files that are no longer needed are removed in the background
		if len(home.ask(sh, subject, 1)) != 1 || abroad.files(subject[:]) {
			t.Error("the record is not at home alone")
		}
	})
}

// A malformed record does not block others.
func TestOddRecord(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home := open(t, sh, asIs)
		abroad := open(t, zj, asIs)
		abroad.run(&provinces{at: map[trust.Province]*testManager{sh: home}})
		odd := judged(sh, one, verdict.Valid)
		odd.Issuer.Authority = strings.Repeat("x", 1000)
		abroad.RecordVerdict(odd, "")
		abroad.RecordVerdict(judged(sh, one, verdict.Valid), "")
		later(20 * time.Second)
		got := home.ask(sh, one, 10)
		if len(got) != 1 || abroad.counted("hutong_use_records_lost_total", lostRefused) != 1 {
			t.Errorf("%d records at home, want the good one, and the other counted as lost", len(got))
		}
	})
}

// TestCodesFit: every reason that a verdict can have fits into a record.
func TestCodesFit(t *testing.T) {
	for _, reason := range verdict.AllReasons() {
		code := reason.Code
		u := told(zj, one, 1, 1)
		u.Reasons = []string{string(code)}
		if err := u.Validate(); err != nil {
			t.Errorf("%s: %v", code, err)
		}
	}
}

// No record, and no line of the log, has more of a credential than its subject.
func TestNothingElseIsWritten(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, zj, asIs)
		to := &provinces{err: errors.New("out of reach")}
		d.run(to)
		v := judged(sh, one, verdict.Invalid)
		v.Credential = &verdict.Credential{
			Digest: trust.Digest{0xee},
			Fields: []verdict.Claim{{Name: "姓名", Value: "张三"}},
		}
		d.RecordVerdict(v, "")
		later(time.Minute)
		uses := d.outgoing()
		if len(uses) != 1 {
			t.Fatalf("%d records wait, want 1", len(uses))
		}

		uses[0].ID = [16]byte{}
		want := wire.UsageRecord{
			Time:             v.EvaluatedAt,
			VerifierProvince: zj,
			HomeProvince:     sh,
			Authority:        police,
			Subject:          one,
			Result:           wire.UsageInvalid,
			Reasons:          []string{"credential-revoked"},
		}
		got := uses[0]
		if !slices.Equal(got.Reasons, want.Reasons) ||
			got.Position() != want.Position() ||
			got.Subject != want.Subject ||
			got.Requester != "" {
			t.Errorf("record %+v, want %+v", got, want)
		}

		if strings.Contains(d.log.String(), one.String()) {
			t.Errorf("the log names the subject: %s", d.log)
		}
	})
}
