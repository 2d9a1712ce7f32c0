//go:build integration

package records

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func newPostgresFixture(t *testing.T, server *servers.Database) storeFixture {
	s := storeFixture{server: server}
	s.testManager = openManager(t, shanghai, func(c *Config) {
		c.Database = trusttest.Must(postgres.New(server.Address, [][16]byte{clusterSecret}))
	})

	s.execSQL(`DROP TABLE IF EXISTS hutong_records, hutong_records_schema, hutong_records_writers`)
	return s
}

// A node keeps usage records on its own disk until it has moved them to PostgreSQL. Each subtest
// gets a new node and a real database without tables. Most give the node records, move them, and
// check what a search returns.
func TestPostgreSQL(t *testing.T) {
	server := servers.StartForTest(t, servers.StartPostgreSQL)
	run := func(name string, test func(*testing.T, storeFixture)) {
		t.Run(name, func(t *testing.T) { test(t, newPostgresFixture(t, server)) })
	}

	// TestEmbeddedStore runs these too.
	run("a search returns every stored field", testSearchReturnsEveryStoredField)
	run("pages have each record once", testPagesHaveEachRecordOnce)
	run("expired and future records are dropped", testExpiredAndFutureRecordsAreDropped)
	run("query records outlive verdict records", testQueryRecordsOutliveVerdictRecords)
	run("cleanup deletes expired records", testCleanupDeletesExpiredRecords)

	run("an unmoved record is reported as waiting", testUnmovedRecordIsReportedAsWaiting)
	run("moved records leave the node", testMovedRecordsLeaveNode)
	run("a restored database reports lost records", testRestoredDatabaseReportsLostRecords)
	run("records survive replacing all nodes", testRecordsSurviveReplacingAllNodes)
	run("a hung database blocks no search or shutdown", testHungDatabaseBlocksNoSearchOrShutdown)
	run("rows are encrypted and tamper-evident", testRowsAreEncryptedAndTamperEvident)
	run("a running backup blocks no write", testRunningBackupBlocksNoWrite)
	run("the order of rows hides their subjects", testOrderOfRowsHidesTheirSubjects)
	run("a large backlog moves completely", testLargeBacklogMovesCompletely)
	run("a passfile created later is used", testPassfileCreatedLaterIsUsed)
	run("an unescaped password is an invalid address", testUnescapedPasswordIsInvalidAddress)
	run("rotating the secret needs the old one", testRotatingSecretNeedsOldOne)

	// The first statement makes writes fail with the given text. After the second, the waiting
	// records must arrive.
	run("records wait while the database is read-only", newRefusedWriteTest(
		`ALTER DATABASE postgres SET default_transaction_read_only = on`,
		`BEGIN READ WRITE; ALTER DATABASE postgres RESET ALL; COMMIT`, "read-only"))
	run("records wait while the schema is newer", newRefusedWriteTest(
		`UPDATE hutong_records_schema SET version = 2`,
		`UPDATE hutong_records_schema SET version = 1`, "version is 2, but this program reads only version 1"))
	// A trigger stands in for the full disk, in the middle of the transaction.
	run("records wait while the disk is full", newRefusedWriteTest(
		`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER refuse AFTER INSERT ON hutong_records FOR EACH ROW EXECUTE FUNCTION refuse()`,
		`DROP FUNCTION refuse CASCADE`, "53100"))
}

// newRefusedWriteTest checks that records wait while the database refuses them, and then arrive.
func newRefusedWriteTest(fault, remedy, message string) func(*testing.T, storeFixture) {
	return func(t *testing.T, s storeFixture) {
		s.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), currentTime()))
		s.moveToFinalStore().mustReceive(newRecordFrom(zhejiang, subjectA, recordID(2), currentTime()-9*oneDay))
		reconnect := func() {
			s.cfg.Database.Close()
			s.cfg.Database = trusttest.Must(postgres.New(s.server.Address, [][16]byte{clusterSecret}))
		}

		s.execSQL(fault)
		reconnect()
		if err := s.moveToDatabase(t.Context()); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("writing = %v, want %q", err, message)
		}

		a := s.mustFind(subjectA)
		if len(a.Records) != 2 && (len(a.Records) != 1 || !a.hasGap(zhejiang, currentTime(), gapUnavailable)) {
			t.Errorf("the answer is %+v, want a record or a gap for each of two", a)
		}

		s.execSQL(remedy)
		reconnect()
		assertCountWithoutGaps(t, s.moveToFinalStore().mustFind(subjectA), 2)
	}
}

func testUnmovedRecordIsReportedAsWaiting(t *testing.T, s storeFixture) {
	s.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), currentTime()))
	s.flush(flushAlways)
	if s.State().DaysToMove != 1 {
		t.Errorf("before the first move the state is %+v, want one day to move", s.State())
	}
}

func testMovedRecordsLeaveNode(t *testing.T, s storeFixture) {
	subject := trust.Subject([]byte("the subject of one credential..."))
	s.mustReceive(
		newRecordFrom(zhejiang, subject, recordID(1), currentTime()-9*oneDay),
		newRecordFrom(zhejiang, subject, recordID(2), currentTime()-oneDay),
	)
	before := s.State()
	s.moveToFinalStore().mustCleanUp()
	s.flush(flushUnlessIdle)
	if before.DaysToMove != 2 {
		t.Errorf("before.DaysToMove = %v, want 2", before.DaysToMove)
	}

	if got := s.State().DaysToMove; got != 0 {
		t.Errorf("State().DaysToMove = %v, want 0", got)
	}

	if got := s.localRecordsUpTo(shanghai, subject, 9); len(got) != 0 {
		t.Errorf("%d records are left on the node, want none", len(got))
	}

	assertCountWithoutGaps(t, s.mustFind(subject), 2)
	if s.Backup(t.Context()) != nil {
		t.Error("a backup has records although the database has them")
	}

	database := s.cfg.Database
	defer database.Close()

	s.cfg.Database = nil
	s.flush(flushAlways)
	a := s.mustFind(subject)
	if len(a.MissingStores) != 1 {
		t.Errorf("without the setting: len(MissingStores) = %d, want 1", len(a.MissingStores))
	}

	assertGap(t, a, zhejiang, currentTime()-9*oneDay, gapUnavailable)
}

func testRestoredDatabaseReportsLostRecords(t *testing.T, s storeFixture) {
	kept := currentTime() - 2*oneDay
	lost := currentTime() - 9*oneDay
	s.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), kept))
	s.moveToFinalStore().execSQL(
		`CREATE TABLE backup AS TABLE hutong_records; CREATE TABLE writers AS TABLE hutong_records_writers`)
	s.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(2), lost))
	s.moveToFinalStore().execSQL(`TRUNCATE hutong_records, hutong_records_writers; INSERT INTO hutong_records TABLE backup;
			INSERT INTO hutong_records_writers TABLE writers; DROP TABLE backup, writers`)
	late := []wire.UsageRecord{newRecordFrom(zhejiang, subjectA, recordID(3), currentTime())}
	err := s.writeBatchToDatabase(t.Context(), row.KindVerdict.PartitionOf(row.DayOf(currentTime())), late)
	if !errors.Is(err, postgres.ErrWritesLost) {
		t.Errorf("a write = %v, want %v: it would hide the loss", err, postgres.ErrWritesLost)
	}

	s.mustReceive(late...)
	a := s.moveToFinalStore().mustFind(subjectA)
	if len(a.Records) != 2 {
		t.Errorf("len(Records) = %d, want 2", len(a.Records))
	}

	if len(a.Gaps) != 1 {
		t.Errorf("len(Gaps) = %d, want 1", len(a.Gaps))
	}

	assertGap(t, a, zhejiang, lost, gapLost)
	assertNoGap(t, a, zhejiang, kept)
}

func testRecordsSurviveReplacingAllNodes(t *testing.T, s storeFixture) {
	s.moveToFinalStore() // creates the tables
	c := startNodesABC(t, shanghai, noDeliverer, func(c *Config) {
		c.Database = trusttest.Must(postgres.New(s.server.Address, [][16]byte{clusterSecret}))
	})

	repeated := newRecordFrom(zhejiang, subjectA, recordID(1), currentTime())
	for _, id := range []string{"a", "b", "c"} {
		c.join(id + "2")
		c.node(id).RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		c.node(id).mustReceive(repeated)

		// each call waits two seconds for the database
		for start := time.Now(); c.removeMemberVia(id, id+"2", keepRecords) != nil; {
			if time.Since(start) > time.Minute {
				t.Fatalf("%s still has records: %+v", id, c.node(id).State())
			}
		}
	}

	assertCountWithoutGaps(t, c.node("c2").mustFind(subjectA), 4)
}

func testHungDatabaseBlocksNoSearchOrShutdown(t *testing.T, s storeFixture) {
	s.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), currentTime()))
	s.moveToFinalStore().startWithDeliverer(noDeliverer)
	resume := trusttest.Must(s.server.Pause(t.Context()))
	defer resume()

	s.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(2), currentTime()))
	wake(s.maintenanceWakeCh)
	a := s.mustFind(subjectA)
	if len(a.Records) != 1 {
		t.Errorf("len(Records) = %d, want 1", len(a.Records))
	}

	if len(a.MissingStores) != 1 {
		t.Errorf("len(MissingStores) = %d, want 1", len(a.MissingStores))
	}

	assertGap(t, a, zhejiang, currentTime()-oneDay, gapUnavailable)

	s.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
	closed := make(chan error, 1)
	go func() { closed <- s.Close() }()
	select {
	case err := <-closed:
		trusttest.Must(0, err)
	case <-time.After(10 * time.Second): // a node must end within that time
		t.Fatal("Close waits for the database")
	}

	resume()
	s.testManager = openManager(t, shanghai, func(c *Config) {
		c.FS = s.cfg.FS
		c.Database = trusttest.Must(postgres.New(s.server.Address, [][16]byte{clusterSecret}))
	})

	assertCountWithoutGaps(t, s.moveToFinalStore().mustFind(subjectA), 3)
}

func testRowsAreEncryptedAndTamperEvident(t *testing.T, s storeFixture) {
	subject := trust.Subject([]byte("the subject of one credential..."))
	then := currentTime() - oneDay
	revoked := newRecordFrom(zhejiang, subject, recordID(2), then)
	revoked.Requester = welfareOffice
	revoked.Reasons = []string{"credential-revoked"}
	s.mustReceive(newRecordFrom(zhejiang, subject, recordID(1), currentTime()), revoked)
	var tags, lengths int
	var all []byte
	const statement = `SELECT count(DISTINCT tag), count(DISTINCT length(ciphertext)), string_agg(uuid_send(tag) || ciphertext, '') FROM hutong_records`
	err := s.moveToFinalStore().server.DB.QueryRow(statement).Scan(&tags, &lengths, &all)
	if err != nil {
		t.Fatal(err)
	}

	if tags != 2 {
		t.Errorf("tags = %v, want 2", tags)
	}

	if lengths != 1 {
		t.Errorf("lengths = %v, want 1", lengths)
	}

	if regexp.MustCompile("subject|revoked|310000|330000").Match(all) {
		t.Errorf("the rows contain readable text: %q", all)
	}

	s.execSQL(`UPDATE hutong_records SET ciphertext = ciphertext || 'x'`)
	a := s.mustFind(subject)
	if len(a.Records) != 0 {
		t.Errorf("with altered rows: Records = %+v, want none", a.Records)
	}

	assertGap(t, a, zhejiang, then, anyCause)
}

func testRunningBackupBlocksNoWrite(t *testing.T, s storeFixture) {
	trusttest.Must(0, s.moveToDatabase(t.Context()))
	backup := trusttest.Must(s.server.DB.Begin())
	defer backup.Rollback()

	trusttest.Must(backup.Exec(`LOCK TABLE hutong_records IN ACCESS SHARE MODE`))
	s.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), currentTime()))
	assertCountWithoutGaps(t, s.moveToFinalStore().mustFind(subjectA), 1)
}

func testOrderOfRowsHidesTheirSubjects(t *testing.T, s storeFixture) {
	uses := make([]wire.UsageRecord, 2000)
	for i := range uses {
		uses[i] = newRecordFrom(zhejiang, trust.Subject{1, byte(i >> 8), byte(i)}, 1, currentTime())
		if i < len(uses)/2 { // the lower subjects have longer rows
			uses[i].Case = strings.Repeat("x", wire.MaxUsageTextBytes)
		}
	}

	s.mustReceive(uses...)
	var correlation float64
	const statement = `SELECT corr(length(ciphertext), (ctid::text::point)[0]) FROM hutong_records`
	err := s.moveToFinalStore().server.DB.QueryRow(statement).Scan(&correlation)
	assertCountWithoutGaps(t, s.mustFind(uses[0].Subject), 1)
	if err != nil || math.Abs(correlation) > 0.3 {
		t.Errorf("place and subject correlate by %.2f, %v", correlation, err)
	}
}

func testLargeBacklogMovesCompletely(t *testing.T, s storeFixture) {
	uses := make([]wire.UsageRecord, 70_000)
	for i := range uses {
		subject := trust.Subject{1, byte(i >> 16), byte(i >> 8), byte(i)}
		uses[i] = newRecordFrom(zhejiang, subject, recordID(1), currentTime()-oneDay)
	}

	s.mustReceive(uses...)
	var rows int
	err := s.moveToFinalStore().server.DB.QueryRow(`SELECT count(*) FROM hutong_records`).Scan(&rows)
	if err != nil || rows != len(uses) {
		t.Errorf("%d rows, %v, want %d", rows, err, len(uses))
	}
}

func testPassfileCreatedLaterIsUsed(t *testing.T, s storeFixture) {
	file := filepath.Join(t.TempDir(), "pgpass")
	address := strings.Replace(s.server.Address, ":"+servers.DatabasePassword, "", 1) + "?passfile=" + file
	store := trusttest.Must(postgres.New(address, [][16]byte{clusterSecret}))
	defer store.Close()

	if postgres.CheckAddress(address) == nil {
		t.Error("without the file: CheckAddress() = nil, want an error")
	}

	if store.EnsureSchema(t.Context()) == nil {
		t.Error("without the file: EnsureSchema() = nil, want an error")
	}

	err := errors.Join(
		os.WriteFile(file, []byte("*:*:*:*:"+servers.DatabasePassword), 0o600),
		postgres.CheckAddress(address),
		store.EnsureSchema(t.Context()),
	)
	if err != nil {
		t.Error(err)
	}
}

func testUnescapedPasswordIsInvalidAddress(t *testing.T, _ storeFixture) {
	_, err := postgres.New("postgres://hutong:un@127.0.0.1/escaped@127.0.0.1/records", nil)
	if !errors.Is(err, postgres.ErrInvalidAddress) {
		t.Errorf("New = %v, want %v", err, postgres.ErrInvalidAddress)
	}
}

func testRotatingSecretNeedsOldOne(t *testing.T, s storeFixture) {
	s.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), currentTime()))
	s.moveToFinalStore()
	for i, secrets := range [][][16]byte{{{2}}, {clusterSecret, {2}}, {{2}}} {
		s.cfg.Database.Close()
		s.cfg.Database = trusttest.Must(postgres.New(s.server.Address, secrets))
		if err := s.moveToDatabase(t.Context()); errors.Is(err, postgres.ErrNoMatchingSecret) != (i == 0) {
			t.Errorf("step %d: %v", i, err)
		}
	}

	assertCountWithoutGaps(t, s.mustFind(subjectA), 1)
}
