package records

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func unlistedVerdict(authority string) *verdict.Verdict {
	return &verdict.Verdict{
		Result:         verdict.Indeterminate,
		Reasons:        []verdict.Reason{verdict.IssuerInDoubt.Reason(), verdict.IssuerNotEnrolled.Reason()},
		Claimed:        &verdict.ClaimedIssuer{Name: "text from the file", Authority: "text from the file"},
		ApparentIssuer: &verdict.ApparentIssuer{Province: shanghai, Authority: authority},
		EvaluatedAt:    trust.TimeOf(time.Now()),
	}
}

// A file appears to be from Shanghai's police, but its signer is not enrolled. Its record has
// neither the requester nor any text from the file.
func TestRefusalRecordNamesOnlyTheAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		abroad := openManager(t, zhejiang, defaultConfig)
		abroad.RecordVerdict(unlistedVerdict(police), welfareOffice)
		abroad.flush(flushUnlessIdle)

		got := abroad.undeliveredRecords()
		if len(got) != 1 {
			t.Fatalf("got %d records, want 1", len(got))
		}

		want := wire.UsageRecord{
			ID:               got[0].ID,
			Time:             abroad.now(),
			VerifierProvince: zhejiang,
			HomeProvince:     shanghai,
			Authority:        police,
			Subject:          refusalSubject,
			Result:           wire.UsageIndeterminate,
			Reasons:          []string{"issuer-not-enrolled"},
		}
		if !reflect.DeepEqual(got[0], want) {
			t.Errorf("record = %+v, want %+v", got[0], want)
		}
	})
}

// Records of files with unlisted signers are limited per authority and per day. The limits do not
// affect the record of a genuine credential, which the police issued.
func TestFloodOfForgeriesIsCapped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		abroad := openManager(t, zhejiang, defaultConfig)
		for authority := range 50 {
			forgery := unlistedVerdict(fmt.Sprint(authority))
			for range 2000 {
				abroad.RecordVerdict(forgery, noRequester)
			}
		}

		abroad.RecordVerdict(unlistedVerdict(welfareOffice), noRequester)
		abroad.flush(flushUnlessIdle)
		for authority := range 10_000 {
			abroad.RecordVerdict(unlistedVerdict(fmt.Sprint(authority)), noRequester)
		}

		abroad.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		abroad.flush(flushUnlessIdle)

		records := abroad.undeliveredRecords()
		if len(records) != maxRefusalsPerDay+1 {
			t.Errorf("got %d records, want %d refusals and one genuine record", len(records), maxRefusalsPerDay)
		}

		counts := map[string]int{}
		for _, record := range records {
			counts[record.Authority]++
		}

		for authority, want := range map[string]int{"0": maxRefusalsPerAuthority, welfareOffice: 1, police: 1} {
			if counts[authority] != want {
				t.Errorf("got %d records for %s, want %d", counts[authority], authority, want)
			}
		}
	})
}

func TestRefusalReason(t *testing.T) {
	for reasons, want := range map[string]verdict.Code{
		"status-unknown": "status-unknown",
		"disclosed made-up content-unconfirmed status-unknown": "content-unconfirmed",
		"issuer-in-doubt issuer-not-enrolled":                  "issuer-not-enrolled",
		"enrolment-incomplete signer-unconfirmed":              "signer-unconfirmed",
		"content-unconfirmed enrolment-incomplete":             "enrolment-incomplete",
		"clock-in-doubt crl-unavailable":                       "crl-unavailable",
		"stale-data crl-not-checked":                           "",
		"requirement-not-met":                                  "",
	} {
		if got := refusalReason(strings.Fields(reasons)); got != want {
			t.Errorf("refusalReason(%s) = %q, want %q", reasons, got, want)
		}
	}

	for _, code := range verifierReasons {
		if _, _, exists := verdict.CodeMessages(code); !exists {
			t.Errorf("verifierReasons has the unknown code %s", code)
		}
	}
}

type fixedRegistry struct{ view *registry.View }

func (r fixedRegistry) View() *registry.View { return r.view }

func withPoliceListed(cfg *Config) {
	world := trusttest.NewWorld(trusttest.Config{})
	province := world.Admit(shanghai)
	province.AddAuthority(trusttest.AuthorityConfig{ID: "police", Code: police, Types: []string{"licence"}})
	entry, _ := world.NextNational(nil).Province(shanghai)
	evaluated := list.Evaluate(province.NextList(nil), entry, []*certs.Certificate{world.Root.Certificate})
	provinces := map[trust.Province]*registry.Province{shanghai: {List: evaluated.ToIndexed()}}
	cfg.Registry = fixedRegistry{&registry.View{Provinces: provinces}}
}

// Zhejiang reports files of Shanghai's police that it could not verify because their signer is not
// enrolled. Shanghai counts these refusals for the last 7 and 30 days, once each, and does not
// store the records. The counts survive a restart, and expire after 30 days.
func TestHomeProvinceCountsRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home := openManager(t, shanghai, withPoliceListed)
		var records []wire.UsageRecord
		addRecord := func(authority string, daysAgo trust.Time, result wire.UsageResult, reasons ...string) {
			record := newRecordFrom(zhejiang, refusalSubject, byte(len(records)), home.now()-daysAgo*oneDay)
			record.Authority = authority
			record.Result = result
			record.Reasons = reasons
			records = append(records, record)
		}

		for _, daysAgo := range []trust.Time{29, 6, 0, 7, 30} {
			addRecord(police, daysAgo, wire.UsageIndeterminate, "issuer-not-enrolled")
		}

		// None of these counts.
		addRecord("not listed", 0, wire.UsageIndeterminate, "issuer-not-enrolled")
		addRecord(police, 0, wire.UsageIndeterminate, "made-up")
		addRecord(police, 0, wire.UsageIndeterminate, "stale-data", "note")
		addRecord(police, 0, wire.UsageInvalid, "credential-revoked", "enrolment-incomplete")
		home.mustReceive(records...)
		home.mustReceive(records...) // the acknowledgement was lost
		assertRefusalCounts(t, home, []refusalCount{{last7Days: 2, last30Days: 4}})
		if rows := home.localRecordsUpTo(shanghai, refusalSubject, 10); len(rows) > 0 {
			t.Errorf("%d refusal records were stored as rows, want none", len(rows))
		}

		home.close()
		time.Sleep(24 * time.Hour)
		restarted := openManager(t, shanghai, func(cfg *Config) { *cfg = home.cfg })
		assertRefusalCounts(t, restarted, []refusalCount{{last7Days: 1, last30Days: 3}})

		restarted.close()
		time.Sleep(29 * 24 * time.Hour)
		assertRefusalCounts(t, openManager(t, shanghai, func(cfg *Config) { *cfg = home.cfg }), nil)
	})
}

type refusalCount struct{ last7Days, last30Days uint64 }

func assertRefusalCounts(t *testing.T, m *testManager, want []refusalCount) {
	t.Helper()
	var got []refusalCount
	for _, count := range trusttest.Must(m.Refusals()).Counts {
		got = append(got, refusalCount{count.Last7Days, count.Last30Days})
	}

	if !reflect.DeepEqual(got, want) {
		t.Errorf("counts for 7 and 30 days = %v, want %v", got, want)
	}
}
