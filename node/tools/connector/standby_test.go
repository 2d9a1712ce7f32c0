//go:build integration

package connector_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A standbyOffice reads its table from a PostgreSQL standby, with an ordinary account.
type standbyOffice struct {
	*office
	standby *servers.Database
}

func TestStandby(t *testing.T) {
	w := startWorld(t, config.Rate{}, noSecondOfficer)
	tests := map[string]func(*standbyOffice){
		"it keeps up with an idle primary":     testIdlePrimary,
		"it has lost its primary":              testDisconnectedStandby,
		"it has paused its replay":             testPausedStandby,
		"it delays its replay":                 testDelayedStandby,
		"it has replayed nothing since a stop": testStandbyOfUnknownAge,
		"it refuses the question":              testUndetectableStandby,
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) { test(w.newStandbyOffice(t)) })
	}

	for _, name := range []string{
		"it keeps up with an idle primary",
		"it has lost its primary",
		"it has replayed nothing since a stop",
		"it refuses the question",
	} {
		t.Run(name+", through JDBC", func(t *testing.T) {
			o := w.newStandbyOffice(t)
			o.database.Address = fmt.Sprintf("jdbc:postgresql://127.0.0.1:%d/postgres?user=reader&password=%s",
				o.standby.Port, servers.DatabasePassword)
			o.database.ClassPath = tier.RequireTool(t, "/usr/share/java/postgresql.jar") + ":" + tier.JavaClient(t)
			tests[name](o)
		})
	}
}

func (w *world) newStandbyOffice(t *testing.T) *standbyOffice {
	o := w.newDatabaseOffice(t, servers.StartForTest(t, servers.StartPostgreSQL), 10)
	o.execSQL("CREATE ROLE reader LOGIN PASSWORD '%s'; GRANT SELECT ON $T TO reader", servers.DatabasePassword)
	standby := servers.StartForTest(t, o.db.StartStandby)
	o.database.Address = strings.Replace(standby.Address, "//hutong:", "//reader:", 1)
	return &standbyOffice{o, standby}
}

func (o *standbyOffice) read() source.ReadResult {
	db := must(source.NewDatabase(o.database))
	defer db.Close()

	return must(db.Read(o.Context(), time.Time{}, func(*source.Row) error { return nil }))
}

func (o *standbyOffice) waitForState(want source.StandbyState) (result source.ReadResult) {
	o.Helper()
	must(0, nodetest.WaitFor(o.Context(), "the state of the standby", func() (bool, error) {
		result = o.read()
		return result.Standby == want, nil
	}))

	return result
}

// commitAndReplay revokes licence 0, and returns a time after its commit once the standby has replayed it.
func (o *standbyOffice) commitAndReplay() (committedBy time.Time) {
	o.updateStatus("吊销", "n = 0")
	committedBy = time.Now()
	must(0, nodetest.WaitFor(o.Context(), "the replay", func() (isReplayed bool, _ error) {
		row := o.standby.DB.QueryRowContext(o.Context(), "SELECT zt = '吊销' FROM "+o.table+" WHERE n = 0")
		err := row.Scan(&isReplayed)
		return isReplayed, err
	}))

	return committedBy
}

func (o *standbyOffice) execOnStandby(statements ...string) {
	for _, statement := range statements {
		must(0, o.standby.Exec(o.Context(), statement))
	}
}

// assertVouchesOnlyUntil checks that the revocation of commitAndReplay is sent, with a heartbeat for that time.
func (o *standbyOffice) assertVouchesOnlyUntil(committedBy time.Time) {
	o.waitForState(source.StandbyBehind)
	waitForNextSecond()
	o.assertPassSends(1)
	if got := o.fetchProfile().AsOf; got.IsZero() || got.Std().After(committedBy) {
		o.Errorf("the heartbeat has the time %s, want that of the last commit, before %s", got, committedBy)
	}

	if !strings.Contains(o.log.String(), "is a standby that is not following") {
		o.Errorf("log = %q, want a warning about the standby", &o.log)
	}
}

func testIdlePrimary(o *standbyOffice) {
	committedBy := o.commitAndReplay()
	if got := o.waitForState(source.StandbyNone).AsOf; got.Before(committedBy) {
		o.Errorf("AsOf = %s, want the time of the read", got)
	}
}

func testDisconnectedStandby(o *standbyOffice) {
	committedBy := o.commitAndReplay()
	o.db.Stop()
	o.assertVouchesOnlyUntil(committedBy)
}

func testPausedStandby(o *standbyOffice) {
	committedBy := o.commitAndReplay()
	o.execOnStandby("SELECT pg_wal_replay_pause()")
	o.assertVouchesOnlyUntil(committedBy)
}

func testDelayedStandby(o *standbyOffice) {
	committedBy := o.commitAndReplay()
	o.execOnStandby("ALTER SYSTEM SET recovery_min_apply_delay = '1h'")
	o.standby.Stop()
	must(0, o.standby.Start(o.Context()))
	o.updateStatus("吊销", "n = 1")
	must(0, nodetest.WaitFor(o.Context(), "the delayed commit", func() (isDelayed bool, _ error) {
		const query = "SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'RecoveryApplyDelay'"
		err := o.standby.DB.QueryRowContext(o.Context(), query).Scan(&isDelayed)
		return isDelayed, err
	}))

	if got := o.read(); got.Standby != source.StandbyOfUnknownAge && got.AsOf.After(committedBy) {
		o.Errorf("Read() = %+v, want a time before %s", got, committedBy)
	}
}

// The base backup has all transactions, so the standby has replayed none.
func testStandbyOfUnknownAge(o *standbyOffice) {
	o.db.Stop()
	o.waitForState(source.StandbyOfUnknownAge)
	if out := o.assertPassSends(0); !out.Stale {
		o.Errorf("RunPass() = %+v, want stale rows", out)
	}

	if !o.fetchProfile().Overdue {
		o.Error("the connector has sent an issuer heartbeat")
	}
}

func testUndetectableStandby(o *standbyOffice) {
	o.execSQL("REVOKE EXECUTE ON FUNCTION pg_is_in_recovery() FROM PUBLIC")
	o.commitAndReplay()
	o.assertPassSends(1)
	if o.fetchProfile().Overdue {
		o.Error("the connector has sent no issuer heartbeat")
	}

	if got := strings.Count(o.log.String(), "does not say whether it is a standby"); got != 1 {
		o.Errorf("log = %q, want one warning", &o.log)
	}
}
