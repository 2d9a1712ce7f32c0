//go:build e2e && linux

package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// Each authority in the crash test has licences with identifiers, and then PDFs without.
const (
	crashAuthorityCount = 60
	crashLicenceCount   = 300
	crashPDFCount       = 4
)

// The serial numbers of each authority's licences and PDFs that are not simply valid.
const (
	revokedSerial     = 2
	suspendedSerial   = 3
	lateRevokedSerial = 4 // revoked while the connector is dead
	revokedPDFSerial  = crashLicenceCount + 1
)

const (
	crashOptions = "--profiles profiles"
	flushCommits = "FLUSH ENGINE LOGS" // the test's server does not sync its commits
)

// gatedLicenceKey is the column id, but stalls in the middle of the table while somebody has the lock gate.
const gatedLicenceKey = "IF(id = '40-1' AND IS_USED_LOCK('gate') IS NOT NULL AND SLEEP(600), '', id)"

// TestStoreSurvivesKills kills the connector, the database and the leader during the first load of a store.
// Afterwards every verdict must be right, although nobody has confirmed or repaired anything.
func TestStoreSurvivesKills(t *testing.T) {
	program := tier.HutongBinary(t)
	db := servers.StartForTest(t, servers.StartMariaDB) // its Stop is kill -9
	f := newStoreFixture(t, t.TempDir(), crashAuthorityCount)
	rows, files := f.newCrashRows()
	createStoreTable(t, db, rows)
	execSQL(t, db, flushCommits)

	s := startStoreSite(f, program, 3)
	s.configureConnector(db, ", path AS file, "+gatedLicenceKey+" AS licence")
	var tokens []string
	for _, path := range trusttest.Must(filepath.Glob(filepath.Join(s.dir, "profiles/*.profile"))) {
		tokens = append(tokens, trusttest.Must(profile.Read(path)).Token)
	}

	s.killDatabaseDuringRead(db)
	if count := s.countLoaded(tokens); count != 0 {
		t.Fatalf("%d authorities have a heartbeat after an incomplete read, want none", count)
	}

	s.startConnector(crashOptions)
	s.pauseDuringLoad(tokens, "connector")
	killProcess(s.connector)
	execSQL(t, db, fmt.Sprintf("UPDATE licences SET zt = '吊销', gxsj = CURRENT_TIMESTAMP(6) WHERE id LIKE '%%-%d'",
		lateRevokedSerial))
	execSQL(t, db, flushCommits)
	s.startConnector(crashOptions)

	s.pauseDuringLoad(tokens, "database")
	db.Stop()

	s.pauseDuringLoad(tokens, "leader")
	leader := s.findLeader()
	killProcess(s.nodes[leader])
	s.must(s.connector.Process.Signal(syscall.SIGCONT))

	// The connector must meet both failures before they end.
	s.waitForServiceStatus("NOT UP TO DATE")
	s.must(db.Start(t.Context()))
	s.waitForServiceStatus(fmt.Sprintf("authorities up to date: %d; loading: 0; waiting: 0; failing: 0; "+
		"rows of no connected authority: 0, valid: 0; rows that need manual review: 0;", crashAuthorityCount))

	// The former leader catches up, and must give the same verdicts.
	s.startNode(leader)
	for _, address := range s.addresses {
		s.client = trusttest.Must(client.New(address, client.Config{}))
		t.Cleanup(s.client.Close)
		for row, file := range files {
			s.waitForVerdict(file, wantedCrashVerdict(row.serial))
		}
	}

	for _, token := range tokens {
		s.assertEachRowSentOnce(token)
	}
}

// newCrashRows returns the table, and the files of its PDFs and of the first and last licences of each authority.
// It adds a PDF of each authority to the samples.
func (f *storeFixture) newCrashRows() (rows []storeRow, files map[storeRow][]byte) {
	statusBySerial := map[int]string{revokedSerial: "吊销", suspendedSerial: "暂扣", revokedPDFSerial: "吊销"}
	files = map[storeRow][]byte{}
	for authority := 1; authority <= crashAuthorityCount; authority++ {
		f.writeFile(fmt.Sprintf("samples/%d.pdf", authority), f.sealPDF(authority, 0))
		for serial := 1; serial <= crashLicenceCount+crashPDFCount; serial++ {
			row := storeRow{authority: authority, serial: serial, status: cmp.Or(statusBySerial[serial], "正常")}
			switch {
			case serial > crashLicenceCount:
				file := f.sealPDF(authority, serial)
				row.file = f.writeFile(fmt.Sprintf("permits/%d-%d.pdf", authority, serial), file)
				files[row] = file
			case serial <= lateRevokedSerial, serial == crashLicenceCount:
				files[row] = f.sealOFD(authority, serial)
			}

			rows = append(rows, row)
		}
	}

	return rows, files
}

func wantedCrashVerdict(serial int) string {
	switch serial {
	case revokedSerial, lateRevokedSerial, revokedPDFSerial:
		return "invalid credential-revoked"
	case suspendedSerial:
		return "invalid credential-suspended"
	default:
		return "valid"
	}
}

// killDatabaseDuringRead starts the connector, and kills the database inside its first statement. It returns
// when the connector has failed, and the database is running again.
func (s *storeSite) killDatabaseDuringRead(db *servers.Database) {
	gate := trusttest.Must(db.DB.Conn(s.t.Context()))
	defer gate.Close()

	trusttest.Must(gate.ExecContext(s.t.Context(), "DO GET_LOCK('gate', 0)"))
	s.startConnector(crashOptions)
	s.waitForText("1", func() (count string) {
		const query = "SELECT count(*) FROM information_schema.processlist WHERE state = 'User sleep'"
		s.must(gate.QueryRowContext(s.t.Context(), query).Scan(&count))
		return count
	})

	db.Stop()
	s.waitForServiceStatus("NOT UP TO DATE")
	if err := s.connector.Wait(); err == nil {
		s.t.Fatal("the connector has exited with 0, so systemd would not show a failure")
	}

	s.must(db.Start(s.t.Context()))
}

// pauseDuringLoad lets the connector load some more authorities, and returns with its process suspended. It
// fails the test if the load has finished, so that the caller's kill is sure to fall inside it.
func (s *storeSite) pauseDuringLoad(tokens []string, victim string) {
	s.t.Helper()
	s.must(s.connector.Process.Signal(syscall.SIGSTOP))
	loadedCount := s.countLoaded(tokens)
	wantedCount := loadedCount + crashAuthorityCount/10
	deadline := time.Now().Add(2 * time.Minute)
	for loadedCount < wantedCount {
		if time.Now().After(deadline) {
			s.t.Fatalf("before the kill of the %s, %d authorities are loaded, want %d",
				victim, loadedCount, wantedCount)
		}

		// The connector runs in short slices, so that it cannot finish while the test counts.
		s.must(s.connector.Process.Signal(syscall.SIGCONT))
		time.Sleep(20 * time.Millisecond)
		s.must(s.connector.Process.Signal(syscall.SIGSTOP))
		loadedCount = s.countLoaded(tokens)
	}

	// The heartbeats of the connector's workers may still be on their way.
	const maxInFlight = 8
	if loadedCount >= len(tokens)-maxInFlight {
		s.t.Fatalf("the load has %d of %d authorities, which is too late to kill the %s",
			loadedCount, len(tokens), victim)
	}

	s.t.Logf("killing the %s with %d of %d authorities loaded", victim, loadedCount, len(tokens))
}

// countLoaded returns the number of authorities that have sent a heartbeat.
func (s *storeSite) countLoaded(tokens []string) (count int) {
	for _, token := range tokens {
		authority, err := client.RetryWhileBusy(s.t.Context(), func() (api.AuthorityProfile, error) {
			return s.client.AuthorityProfile(s.t.Context(), token)
		})
		s.must(err)
		if !authority.Overdue {
			count++
		}
	}

	return count
}

// findLeader returns the index of the node that leads.
func (s *storeSite) findLeader() (leader int) {
	s.waitForText("found", func() string {
		for i, address := range s.addresses {
			node := trusttest.Must(client.New(address, client.Config{}))
			state, err := node.Node(s.t.Context())
			node.Close()
			if err == nil && state.Leading {
				leader = i
				return "found"
			}
		}

		return "no leader"
	})

	return leader
}

// assertEachRowSentOnce checks an authority's log. Only the late revocation may follow an earlier event.
func (s *storeSite) assertEachRowSentOnce(token string) {
	s.t.Helper()
	eventCount := 0
	subjects := map[trust.Subject]bool{}
	for page := (api.AuthorityBatchPage{More: true}); page.More; {
		page = trusttest.Must(client.RetryWhileBusy(s.t.Context(), func() (api.AuthorityBatchPage, error) {
			return s.client.AuthorityBatches(s.t.Context(), token, page.Next)
		}))

		for _, batch := range page.Batches {
			for _, entry := range trusttest.Must(batch.Entries()) {
				subjects[entry.Subject] = true
				eventCount++
			}
		}
	}

	if want := crashLicenceCount + crashPDFCount; len(subjects) != want {
		s.t.Errorf("an authority's log has %d subjects, want %d", len(subjects), want)
	}

	if eventCount > len(subjects)+1 {
		s.t.Errorf("an authority's log has %d events for %d subjects, want at most one more", eventCount, len(subjects))
	}
}
