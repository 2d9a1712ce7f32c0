//go:build integration

package connector_test

import (
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// These cases of testPermits cover the interim status for an expiry date or a link that awaits approval.

// expireInTable loads a and b, and then gives a an expiry date in the past, which needs approval.
func (o *permitOffice) expireInTable() {
	o.Helper()
	o.addRow(1, o.a, futureDate)
	o.addRow(2, o.b, futureDate)
	o.once(2, false)

	o.sql("UPDATE $T SET expires = '%s' WHERE n = 1", pastDate)
	o.once(1, false)
	o.wantHeartbeat()
	o.wantVerdict("credential-status-other", o.a)
	o.wantVerdict("valid", o.b)
}

func pastDateOfFileApproved(o *permitOffice) {
	o.cfg.SourceName = "food"
	o.expireInTable()
	o.decide("approve")
	o.once(1, false)
	o.wantHeartbeat()
	o.wantVerdict("expired", o.a)
	o.wantReport()
}

// expireLicenceInTable is like expireInTable, but for a licence without a file. Its date in the log is
// 20 days away.
func (o *permitOffice) expireLicenceInTable() {
	o.Helper()
	o.database.Query = "SELECT id AS identifier, zt AS status, expires FROM " + o.table
	o.addRow(0, o.a, time.Now().AddDate(0, 0, 20).Format(time.DateOnly))
	o.sql("UPDATE $T SET id = '%s'", o.id(0))
	o.once(1, false)

	o.sql("UPDATE $T SET expires = '%s'", pastDate)
	o.once(1, false)
	o.wantHeartbeat()
	o.want("other")
}

func mistypedRenewal(o *permitOffice) {
	o.expireLicenceInTable()
	interimSince := o.folded(statuslog.KindCredential, trust.Subject{}).Since

	o.sql("UPDATE $T SET expires = '%s'", time.Now().AddDate(0, 0, 25).Format(time.DateOnly))
	o.once(1, false)
	o.want("valid")
	if got := o.folded(statuslog.KindCredential, trust.Subject{}).Since; got != interimSince {
		o.Errorf("the licence is valid since %s, want since %s", got, interimSince)
	}

	o.once(0, false)
	o.wantReport("unapproved")
}

// pastDateAfterRestore has a row that is too old to lift a suspension, so an officer has lifted it.
func pastDateAfterRestore(o *permitOffice) {
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.sql("UPDATE $T SET zt = '暂扣'")
	o.once(1, false)
	o.sql("UPDATE $T SET zt = '正常'")
	o.once(0, false)
	o.runIssuer(0, "reinstate", o.save(o.a))

	for _, date := range []string{pastDate, futureDate} {
		o.sql("UPDATE $T SET expires = '%s'", date)
		o.once(1, false)
	}

	o.wantVerdict("valid", o.a)
}

func pastDateOfLicenceApproved(o *permitOffice) {
	o.expireLicenceInTable()
	o.decide("approve")
	o.once(0, false)
	o.want("expired")
	o.wantReport()
}

func pastDateRejected(o *permitOffice) {
	o.expireInTable()
	o.decide("reject")
	o.wantHeartbeat()
	o.wantVerdict("credential-status-other", o.a)
	o.wantReport("rejected")

	o.loseState()
	o.sql("UPDATE $T SET expires = '%s'", futureDate)
	o.once(1, false)
	o.wantVerdict("valid", o.a)
}

// suspensionBeforeLink has an officer suspend a licence while the link of its file awaits approval.
func suspensionBeforeLink(o *permitOffice) {
	o.selectColumns("id AS identifier, pdf AS file, expires, changed")
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.sql("UPDATE $T SET id = '%s'", o.id(1))
	must(o.try())
	o.wantVerdict("valid", o.a)

	o.runIssuer(0, "suspend", o.id(1))
	o.once(1, false)
	o.wantHeartbeat()
	o.wantVerdict("credential-status-other", o.a)

	o.decide("approve")
	o.once(1, false)
	o.wantVerdict("credential-suspended", o.a)
}
