//go:build release

package benchmarks

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A tableKind is a database, and the number of authorities in its table.
type tableKind struct {
	database       string // postgres or mariadb
	authorityCount int
}

// A listedTable is a table of valid licences, all of which its connector must list. One node receives them, so that
// the other processes leave the connector a core.
type listedTable struct {
	*connectorSite
	tableKind
	rowCount int
	query    string
	stateDir string
}

// forEachListedTable runs benchmark for each kind of table, which is not loaded yet. The flag -events replaces the
// number of rows.
func forEachListedTable(b *testing.B, benchmark func(*testing.B, *listedTable)) {
	rowCount := selectEventCounts(shortOr(2000, 1_000_000))[0]
	for _, kind := range []tableKind{{"postgres", 1}, {"postgres", 200}, {"mariadb", 1}} {
		t := &listedTable{tableKind: kind, rowCount: rowCount}
		name := fmt.Sprintf("database=%s/authorities=%d/rows=%d", kind.database, kind.authorityCount, t.rowCount)
		b.Run(name, func(b *testing.B) {
			t.startSite(b)
			t.fill(b)
			benchmark(b, t)
		})
	}
}

// BenchmarkListingLoad measures a first load in which every row is listed, from the start of the command to its exit:
// the rows per second, the connector's CPU time for a row, and its peak memory.
func BenchmarkListingLoad(b *testing.B) {
	forEachListedTable(b, func(b *testing.B, t *listedTable) { t.report(b, t.load(b)) })
}

// BenchmarkUnchangedRows measures the comparisons of a table whose rows are listed. Each is a run with --once.
//
//   - stage=load: as in BenchmarkListingLoad.
//   - stage=full: the next comparison, which can skip nothing.
//   - stage=unchanged: a comparison without changes. cpu/floor is the CPU time of the whole run, over that of
//     reading the rows with the database's own client and hashing them with OpenSSL's SM3.
//   - stage=changed: the same, after one row in 1,000 has got a new date that no poll would find.
func BenchmarkUnchangedRows(b *testing.B) {
	forEachListedTable(b, func(b *testing.B, t *listedTable) {
		// Neither of these runs can be repeated.
		load := t.load(b)
		b.Run("stage=load", func(b *testing.B) { t.report(b, load) })
		full := t.sync(b, 0)
		b.Run("stage=full", func(b *testing.B) { t.report(b, full) })

		b.Run("stage=unchanged", func(b *testing.B) { t.measureAgainstFloor(b, func() int { return 0 }) })

		b.Run("stage=changed", func(b *testing.B) {
			round := 0
			t.measureAgainstFloor(b, func() int {
				round++
				t.execSQL(b, fmt.Sprint("UPDATE licences SET expires = '2099-12-31' WHERE n % 1000 = ", round))
				return t.rowCount / 1000
			})
		})
	})
}

func (t *listedTable) startSite(b *testing.B) {
	t.connectorSite = startSiteWithNodes(b, config.Rate{}, 1)
	t.query = "SELECT identifier, status, expires, changed FROM licences"
	t.stateDir = filepath.Join(b.TempDir(), "state")
	t.syncArgs = []string{"--state", t.stateDir}
	if t.authorityCount > 1 {
		t.addStoreAuthorities(b, t.authorityCount)
		t.query = "SELECT authority, identifier, status, expires, changed FROM licences"
		t.syncArgs = append(t.syncArgs, "--profiles", t.writeProfiles(b))
	}

	t.syncArgs = append(t.syncArgs, writeQuery(b, t.query))
	anchors := t.Provinces[sample.Code].NewAnchors
	for i := range anchors {
		anchors[i].StatusCoverage.PositiveSince = anchors[i].StatusCoverage.Since
	}

	t.publishAuthorities(b)
	stopNode(b, t.Clusters[1].Nodes[0])
}

// fill starts the database and creates the table. Its licences expire within ten years, and were last changed within
// three.
func (t *listedTable) fill(b *testing.B) {
	timeType := "timestamptz"
	if t.database == "mariadb" {
		timeType = "timestamp(6) NULL"
		t.db = trusttest.Must(servers.StartMariaDB(b.Context()))
		closeAtEnd(b, t.db.Close)
	} else {
		t.db = startPostgreSQL(b)
	}

	t.execSQL(b, "CREATE TABLE licences (n int, authority varchar(18), identifier varchar(80), status varchar(8), "+
		"expires date, changed "+timeType+")")

	const rowsPerStatement = 10_000
	random := rand.New(rand.NewPCG(1, 0))
	for first := 0; first < t.rowCount; first += rowsPerStatement {
		var values []string
		for n := first; n < min(first+rowsPerStatement, t.rowCount); n++ {
			expiresAt := time.Now().AddDate(0, 0, 2+random.IntN(3650))
			changedAt := time.Now().AddDate(0, 0, -2-random.IntN(1000))
			values = append(values, fmt.Sprintf("(%d, '%s', '%s', '正常', '%s', '%s')", n, t.ownerOf(n).Code,
				t.identifierOf(n), expiresAt.Format(time.DateOnly), changedAt.Format(time.DateTime+".000000")))
		}

		t.execSQL(b, "INSERT INTO licences VALUES "+strings.Join(values, ","))
	}

	t.execSQL(b, "CREATE INDEX by_identifier ON licences (identifier)")
	t.execSQL(b, "CREATE INDEX by_changed ON licences (changed)")
	if t.database == "postgres" {
		t.execSQL(b, "VACUUM ANALYZE licences")
	}
}

// sync runs the connector once, which must send eventCount events.
func (t *listedTable) sync(b *testing.B, eventCount int) finishedCommand {
	waitForIdle(t.homeNode)
	result := runToEnd(b, t.newSyncCommand(b.Context(), "--once", "-o=json"))
	if err := checkSent(result.stdout, eventCount); err != nil {
		b.Fatal(err)
	}

	return result
}

func (t *listedTable) load(b *testing.B) finishedCommand {
	load := t.sync(b, t.rowCount)
	waitForVerdict(b, t.homeNode, t.issueCode(0), expectValid)
	return load
}

func (t *listedTable) report(b *testing.B, run finishedCommand) {
	b.ReportMetric(float64(t.rowCount)/run.wallTime.Seconds(), "rows/s")
	b.ReportMetric(run.wallTime.Seconds(), "sec/pass")
	b.ReportMetric(float64(run.cpuTime.Microseconds())/float64(t.rowCount), "cpu-µs/row")
	b.ReportMetric(float64(run.peakMemory), "peak-B")
	b.ReportMetric(float64(trusttest.Must(diskBytes(t.stateDir)))/float64(t.rowCount), "state-B/row")
	b.ReportMetric(0, "ns/op")
}

// measureAgainstFloor calls change, the connector and the floor in each iteration. change returns the number of rows
// that it has changed.
func (t *listedTable) measureAgainstFloor(b *testing.B, change func() int) {
	var wallTimes, cpuTimes []time.Duration
	var ratios []float64
	var peakMemory int64
	for b.Loop() {
		run := t.sync(b, change())
		floor := runToEnd(b, t.newFloorCommand(b))
		wallTimes = append(wallTimes, run.wallTime)
		cpuTimes = append(cpuTimes, run.cpuTime)
		ratios = append(ratios, run.cpuTime.Seconds()/floor.cpuTime.Seconds())
		peakMemory = max(peakMemory, run.peakMemory)
	}

	t.report(b, finishedCommand{wallTime: median(wallTimes), cpuTime: median(cpuTimes), peakMemory: peakMemory})
	b.ReportMetric(median(ratios), "cpu/floor")
}

// newFloorCommand returns a command that reads the rows and hashes them.
func (t *listedTable) newFloorCommand(b *testing.B) *exec.Cmd {
	read := `psql -qXAt "$ADDRESS" -c "COPY ($QUERY) TO STDOUT"`
	if t.database == "mariadb" {
		read = fmt.Sprintf(`mariadb --no-defaults -h 127.0.0.1 -P %d -u hutong -qNB -e "$QUERY" "${ADDRESS##*/}"`,
			t.db.Port)
	}

	cmd := exec.CommandContext(b.Context(), "bash", "-o", "pipefail", "-c", read+" | openssl dgst -sm3")
	cmd.Env = append(os.Environ(), "ADDRESS="+t.db.Address, "QUERY="+t.query, "MYSQL_PWD="+servers.DatabasePassword)
	return cmd
}
