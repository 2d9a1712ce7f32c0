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

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func withDatabase(t *testing.T, server *servers.Database) suite {
	s := suite{server: server}
	s.testKeeper = open(t, sh, func(c *Config) { c.Database = trusttest.Must(postgres.New(server.Address, [][16]byte{secret})) })
	s.sql(`DROP TABLE IF EXISTS hutong_records, hutong_records_schema`)
	return s
}

func TestPostgreSQL(t *testing.T) {
	server := servers.ForTest(t, servers.StartPostgreSQL)
	for _, tests := range []map[string]func(*testing.T, suite){forBothStores, forPostgreSQL} {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) { test(t, withDatabase(t, server)) })
		}
	}
}

// refusing checks that records wait while the database refuses them, and then arrive.
func refusing(trouble, remedy, message string) func(*testing.T, suite) {
	return func(t *testing.T, s suite) {
		s.receive(told(zj, one, 1, present()))
		s.settled().receive(told(zj, one, 2, present()-9*aDay))
		reconnect := func() {
			s.cfg.Database.Close()
			s.cfg.Database = trusttest.Must(postgres.New(s.server.Address, [][16]byte{secret}))
		}
		s.sql(trouble)
		reconnect()
		if err := s.move(); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("writing = %v, want %q", err, message)
		}
		s.cleanup()
		if a := s.find(one); len(a.Uses)+len(a.Gaps) != 2 {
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
	"older schema": refusing(`UPDATE hutong_records_schema SET version = 0`, `UPDATE hutong_records_schema SET version = 1`, "0, want 1"),
	// A trigger stands in for the full disk, in the middle of the transaction.
	"full": refusing(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER refuse AFTER INSERT ON hutong_records FOR EACH ROW WHEN (length(NEW.sealed) > 0) EXECUTE FUNCTION refuse()`,
		`DROP FUNCTION refuse CASCADE`, "53100"),
	"existing days move, and leave the node": func(t *testing.T, s suite) {
		database := s.cfg.Database
		s.cfg.Database = nil
		s.receive(told(zj, one, 1, present()-9*aDay), told(zj, one, 2, present()))
		s.cleanup()
		s.cfg.Database = database
		before := s.Progress(t.Context())
		err := s.move()
		if s.cleanup(); err != nil || before.DaysToMove != 2 || s.Progress(t.Context()).DaysToMove != 0 || len(s.ask(sh, one, 9)) != 1 {
			t.Errorf("moving = %v, from %+v to %+v, want two days moved and the old one dropped", err, before, s.Progress(t.Context()))
		}
		wantAll(t, s.find(one), 2)
	},
	"restored from a backup": func(t *testing.T, s suite) {
		old := present() - 9*aDay
		s.receive(told(zj, one, 1, present()-aDay))
		trusttest.Must(0, s.move())
		s.sql(`CREATE TABLE backup AS SELECT * FROM hutong_records`)
		s.receive(told(zj, one, 2, present()-aDay), told(zj, one, 3, present()), told(zj, one, 4, old))
		trusttest.Must(0, s.move())
		s.cleanup()
		s.sql(`TRUNCATE hutong_records; INSERT INTO hutong_records SELECT * FROM backup; DROP TABLE backup`)
		if a := s.settled().find(one); len(a.Uses) != 3 || len(a.Gaps) != 1 || !a.names(zj, old, "") {
			t.Errorf("the answer is %+v, want the recent records and a gap for the old one", a)
		}
	},
	"the administrator reads and alters": func(t *testing.T, s suite) {
		subject, then := trust.Subject([]byte("the subject of one credential...")), present()-aDay
		revoked := told(zj, subject, 2, then)
		revoked.Asker, revoked.Reasons = welfare, []string{"credential-revoked"}
		s.receive(told(zj, subject, 1, present()), revoked)
		const records = ` WHERE tag <> '00000000000000000000000000000000'`
		var tags, lengths int
		var all []byte
		err := s.settled().server.DB.QueryRow(`SELECT count(DISTINCT tag), count(DISTINCT length(sealed)), string_agg(uuid_send(tag) || sealed, '') FROM hutong_records`+records).Scan(&tags, &lengths, &all)
		if err != nil || tags != 2 || lengths != 1 || regexp.MustCompile("subject|revoked|310000|330000").Match(all) {
			t.Errorf("%d tags, %d lengths, %q, %v, want 2, 1 and nothing readable", tags, lengths, all, err)
		}
		s.sql(`UPDATE hutong_records SET sealed = sealed || 'x'` + records)
		if a := s.find(subject); len(a.Uses) != 0 || !a.names(zj, then, "") {
			t.Errorf("with altered rows the answer is %+v, want gaps", a)
		}
	},
	"a day begins during a backup": func(t *testing.T, s suite) {
		trusttest.Must(0, s.move())
		backup := trusttest.Must(s.server.DB.Begin())
		defer backup.Rollback()
		trusttest.Must(backup.Exec(`LOCK TABLE hutong_records IN ACCESS SHARE MODE`))
		s.receive(told(zj, one, 1, present()))
		wantAll(t, s.settled().find(one), 1)
	},
	"the order of rows hides their subjects": func(t *testing.T, s suite) {
		for _, n := range []int{2000, 70_000} { // shuffled by the node, and sorted by the database
			uses, then := make([]wire.Use, n), present()-2*aDay-trust.Time(n)*10
			for i := range uses {
				uses[i] = told(zj, trust.Subject{1, byte(i >> 16), byte(i >> 8), byte(i)}, 1, then)
				if i < n/2 { // the lower subjects have longer rows
					uses[i].Case = strings.Repeat("x", wire.MaxUseText)
				}
			}
			s.receive(uses...)
			s.cleanup()
			var correlation float64
			err := s.settled().server.DB.QueryRow(`SELECT corr(length(sealed), (ctid::text::point)[0]) FROM hutong_records WHERE day = $1`, int(ledger.DayOf(then))).Scan(&correlation)
			if wantAll(t, s.find(uses[n-1].Subject), 1); err != nil || math.Abs(correlation) > 0.3 {
				t.Errorf("%d rows: place and subject correlate by %.2f, %v", n, correlation, err)
			}
		}
	},
	"the passfile appears later": func(t *testing.T, s suite) {
		file := filepath.Join(t.TempDir(), "pgpass")
		address := strings.Replace(s.server.Address, ":"+servers.DatabasePassword, "", 1) + "?passfile=" + file
		store := trusttest.Must(postgres.New(address, [][16]byte{secret}))
		defer store.Close()
		if postgres.Check(address) == nil || store.Prepare(t.Context()) == nil {
			t.Error("no error without the file")
		}
		if err := errors.Join(os.WriteFile(file, []byte("*:*:*:*:"+servers.DatabasePassword), 0o600), postgres.Check(address), store.Prepare(t.Context())); err != nil {
			t.Error(err)
		}
	},
	"errors have no password": func(t *testing.T, _ suite) {
		if _, err := postgres.New("postgres://hutong:un@127.0.0.1/escaped@127.0.0.1/records", nil); !errors.Is(err, postgres.ErrAddress) {
			t.Errorf("New = %v, want %v", err, postgres.ErrAddress)
		}
	},
	"the secret changes": func(t *testing.T, s suite) {
		s.receive(told(zj, one, 1, present()))
		s.settled()
		for i, secrets := range [][][16]byte{{{2}}, {secret, {2}}, {{2}}} {
			s.cfg.Database.Close()
			s.cfg.Database = trusttest.Must(postgres.New(s.server.Address, secrets))
			if err := s.move(); errors.Is(err, postgres.ErrKey) != (i == 0) {
				t.Errorf("step %d: %v", i, err)
			}
		}
		wantAll(t, s.find(one), 1)
	},
}
