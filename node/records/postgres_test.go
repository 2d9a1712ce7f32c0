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

func withDatabase(t *testing.T, server *servers.Database) suite {
	s := suite{server: server}
	s.testManager = open(t, sh, func(c *Config) {
		c.Database = trusttest.Must(postgres.New(server.Address, [][16]byte{secret}))
	})

	s.sql(`DROP TABLE IF EXISTS hutong_records, hutong_records_schema, hutong_records_writers`)
	return s
}

func TestPostgreSQL(t *testing.T) {
	server := servers.StartForTest(t, servers.StartPostgreSQL)
	for _, tests := range []map[string]func(*testing.T, suite){forBothStores, forPostgreSQL} {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) { test(t, withDatabase(t, server)) })
		}
	}
}

// refusing checks that records wait while the database refuses them, and then arrive.
func refusing(fault, remedy, message string) func(*testing.T, suite) {
	return func(t *testing.T, s suite) {
		s.receive(told(zj, one, 1, present()))
		s.settled().receive(told(zj, one, 2, present()-9*aDay))
		reconnect := func() {
			s.cfg.Database.Close()
			s.cfg.Database = trusttest.Must(postgres.New(s.server.Address, [][16]byte{secret}))
		}

		s.sql(fault)
		reconnect()
		if err := s.moveToDatabase(t.Context()); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("writing = %v, want %q", err, message)
		}

		if a := s.find(one); len(a.Records) != 2 && (len(a.Records) != 1 || !a.names(zj, present(), gapUnavailable)) {
			t.Errorf("the answer is %+v, want a record or a gap for each of two", a)
		}

		s.sql(remedy)
		reconnect()
		wantAll(t, s.settled().find(one), 2)
	}
}

var forPostgreSQL = map[string]func(*testing.T, suite){
	"read-only": refusing(`ALTER DATABASE postgres SET default_transaction_read_only = on`,
		`BEGIN READ WRITE; ALTER DATABASE postgres RESET ALL; COMMIT`, "read-only"),
	"newer schema": refusing(`UPDATE hutong_records_schema SET version = 2`,
		`UPDATE hutong_records_schema SET version = 1`, "version is 2, but this program reads only version 1"),
	// A trigger stands in for the full disk, in the middle of the transaction.
	"full": refusing(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER refuse AFTER INSERT ON hutong_records FOR EACH ROW EXECUTE FUNCTION refuse()`,
		`DROP FUNCTION refuse CASCADE`, "53100"),
	"a new record waits until the database is reached": func(t *testing.T, s suite) {
		s.receive(told(zj, one, 1, present()))
		s.flush(true)
		if s.State().DaysToMove != 1 {
			t.Errorf("before the first move the state is %+v, want one day to move", s.State())
		}
	},
	"existing days move, and leave the node": func(t *testing.T, s suite) {
		subject := trust.Subject([]byte("the subject of one credential..."))
		s.receive(told(zj, subject, 1, present()-9*aDay), told(zj, subject, 2, present()-aDay))
		before := s.State()
		s.settled().cleanup()
		s.flush(false)
		if before.DaysToMove != 2 || s.State().DaysToMove != 0 || len(s.ask(sh, subject, 9)) != 0 {
			t.Errorf("from %+v to %+v, want two days moved", before, s.State())
		}

		wantAll(t, s.find(subject), 2)
		if s.Backup(t.Context()) != nil {
			t.Error("a backup has records although the database has them")
		}

		database := s.cfg.Database
		defer database.Close()

		s.cfg.Database = nil
		s.flush(true)
		if a := s.find(subject); len(a.MissingStores) != 1 || !a.names(zj, present()-9*aDay, gapUnavailable) {
			t.Errorf("without the setting the answer is %+v, want the database missing", a)
		}
	},
	"restored from a backup": func(t *testing.T, s suite) {
		kept := present() - 2*aDay
		lost := present() - 9*aDay
		s.receive(told(zj, one, 1, kept))
		s.settled().sql(
			`CREATE TABLE backup AS TABLE hutong_records; CREATE TABLE writers AS TABLE hutong_records_writers`)
		s.receive(told(zj, one, 2, lost))
		s.settled().sql(`TRUNCATE hutong_records, hutong_records_writers; INSERT INTO hutong_records TABLE backup;
			INSERT INTO hutong_records_writers TABLE writers; DROP TABLE backup, writers`)
		late := []wire.UsageRecord{told(zj, one, 3, present())}
		err := s.writeBatchToDatabase(t.Context(), row.KindVerdict.PartitionOf(row.DayOf(present())), late)
		if !errors.Is(err, postgres.ErrWritesLost) {
			t.Errorf("a write = %v, want %v: it would hide the loss", err, postgres.ErrWritesLost)
		}

		s.receive(late...)
		a := s.settled().find(one)
		if len(a.Records) != 2 || len(a.Gaps) != 1 || !a.names(zj, lost, gapLost) || a.names(zj, kept, "") {
			t.Errorf("the answer is %+v, want two records and a gap for the lost one", a)
		}
	},
	"all nodes are replaced": func(t *testing.T, s suite) {
		s.settled() // creates the tables
		c := startCluster(t, sh, nil, func(c *Config) {
			c.Database = trusttest.Must(postgres.New(s.server.Address, [][16]byte{secret}))
		})

		repeated := told(zj, one, 1, present())
		for _, id := range []string{"a", "b", "c"} {
			c.join(id + "2")
			c.at(id).RecordVerdict(judged(sh, one, verdict.Valid), "")
			c.at(id).receive(repeated)

			// each call waits two seconds for the database
			for start := time.Now(); c.remove(id+"2", id, false) != nil; {
				if time.Since(start) > time.Minute {
					t.Fatalf("%s still has records: %+v", id, c.at(id).State())
				}
			}
		}

		wantAll(t, c.at("c2").find(one), 4)
	},
	"the database hangs": func(t *testing.T, s suite) {
		s.receive(told(zj, one, 1, present()))
		s.settled().run(nil)
		resume := trusttest.Must(s.server.Pause(t.Context()))
		defer resume()

		s.receive(told(zj, one, 2, present()))
		wake(s.maintenanceWakeCh)
		if a := s.find(
			one,
		); len(a.Records) != 1 || len(a.MissingStores) != 1 ||
			!a.names(zj, present()-aDay, gapUnavailable) {
			t.Errorf("the answer is %+v, want the spooled record, and the database missing", a)
		}

		s.RecordVerdict(judged(sh, one, verdict.Valid), "")
		closed := make(chan error, 1)
		go func() { closed <- s.Close() }()
		select {
		case err := <-closed:
			trusttest.Must(0, err)
		case <-time.After(10 * time.Second): // a node must end within that time
			t.Fatal("Close waits for the database")
		}

		resume()
		s.testManager = open(t, sh, func(c *Config) {
			c.FS = s.cfg.FS
			c.Database = trusttest.Must(postgres.New(s.server.Address, [][16]byte{secret}))
		})

		wantAll(t, s.settled().find(one), 3)
	},
	"the administrator reads and alters": func(t *testing.T, s suite) {
		subject := trust.Subject([]byte("the subject of one credential..."))
		then := present() - aDay
		revoked := told(zj, subject, 2, then)
		revoked.Requester = welfare
		revoked.Reasons = []string{"credential-revoked"}
		s.receive(told(zj, subject, 1, present()), revoked)
		var tags, lengths int
		var all []byte
		err := s.settled().server.DB.QueryRow(
			`SELECT count(DISTINCT tag), count(DISTINCT length(ciphertext)), string_agg(uuid_send(tag) || ciphertext, '') FROM hutong_records`).Scan(&tags, &lengths, &all)
		if err != nil || tags != 2 || lengths != 1 || regexp.MustCompile("subject|revoked|310000|330000").Match(all) {
			t.Errorf("%d tags, %d lengths, %q, %v, want 2, 1 and nothing readable", tags, lengths, all, err)
		}

		s.sql(`UPDATE hutong_records SET ciphertext = ciphertext || 'x'`)
		if a := s.find(subject); len(a.Records) != 0 || !a.names(zj, then, "") {
			t.Errorf("with altered rows the answer is %+v, want gaps", a)
		}
	},
	"a day begins during a backup": func(t *testing.T, s suite) {
		trusttest.Must(0, s.moveToDatabase(t.Context()))
		backup := trusttest.Must(s.server.DB.Begin())
		defer backup.Rollback()

		trusttest.Must(backup.Exec(`LOCK TABLE hutong_records IN ACCESS SHARE MODE`))
		s.receive(told(zj, one, 1, present()))
		wantAll(t, s.settled().find(one), 1)
	},
	"the order of rows hides their subjects": func(t *testing.T, s suite) {
		uses := make([]wire.UsageRecord, 2000)
		for i := range uses {
			uses[i] = told(zj, trust.Subject{1, byte(i >> 8), byte(i)}, 1, present())
			if i < len(uses)/2 { // the lower subjects have longer rows
				uses[i].Case = strings.Repeat("x", wire.MaxUsageTextBytes)
			}
		}

		s.receive(uses...)
		var correlation float64
		err := s.settled().server.DB.QueryRow(
			`SELECT corr(length(ciphertext), (ctid::text::point)[0]) FROM hutong_records`).Scan(&correlation)
		wantAll(t, s.find(uses[0].Subject), 1)
		if err != nil || math.Abs(correlation) > 0.3 {
			t.Errorf("place and subject correlate by %.2f, %v", correlation, err)
		}
	},
	"a backlog moves in groups": func(t *testing.T, s suite) {
		uses := make([]wire.UsageRecord, 70_000)
		for i := range uses {
			uses[i] = told(zj, trust.Subject{1, byte(i >> 16), byte(i >> 8), byte(i)}, 1, present()-aDay)
		}

		s.receive(uses...)
		var rows int
		err := s.settled().server.DB.QueryRow(`SELECT count(*) FROM hutong_records`).Scan(&rows)
		if err != nil || rows != len(uses) {
			t.Errorf("%d rows, %v, want %d", rows, err, len(uses))
		}
	},
	"the passfile appears later": func(t *testing.T, s suite) {
		file := filepath.Join(t.TempDir(), "pgpass")
		address := strings.Replace(s.server.Address, ":"+servers.DatabasePassword, "", 1) + "?passfile=" + file
		store := trusttest.Must(postgres.New(address, [][16]byte{secret}))
		defer store.Close()

		if postgres.CheckAddress(address) == nil || store.EnsureSchema(t.Context()) == nil {
			t.Error("no error without the file")
		}

		err := errors.Join(
			os.WriteFile(file, []byte("*:*:*:*:"+servers.DatabasePassword), 0o600),
			postgres.CheckAddress(address),
			store.EnsureSchema(t.Context()),
		)
		if err != nil {
			t.Error(err)
		}
	},
	"errors have no password": func(t *testing.T, _ suite) {
		_, err := postgres.New("postgres://hutong:un@127.0.0.1/escaped@127.0.0.1/records", nil)
		if !errors.Is(err, postgres.ErrInvalidAddress) {
			t.Errorf("New = %v, want %v", err, postgres.ErrInvalidAddress)
		}
	},
	"the secret changes": func(t *testing.T, s suite) {
		s.receive(told(zj, one, 1, present()))
		s.settled()
		for i, secrets := range [][][16]byte{{{2}}, {secret, {2}}, {{2}}} {
			s.cfg.Database.Close()
			s.cfg.Database = trusttest.Must(postgres.New(s.server.Address, secrets))
			if err := s.moveToDatabase(t.Context()); errors.Is(err, postgres.ErrNoMatchingSecret) != (i == 0) {
				t.Errorf("step %d: %v", i, err)
			}
		}

		wantAll(t, s.find(one), 1)
	},
}
