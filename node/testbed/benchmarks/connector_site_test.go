//go:build release

package benchmarks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	issuerHeartbeatInterval = 15 * time.Minute

	// validRowCount is the number of rows that a table has for timeChanges, which uses one per sample.
	validRowCount = 100
)

// A connectorSite is a province of three nodes with a table of licences in PostgreSQL, and a second
// province. The nodes and the connector are processes.
type connectorSite struct {
	*nodetest.Federation
	program  string
	homeNode *localnet.Node
	db       *servers.Database

	// Row i belongs to authorities[i%len(authorities)]. The first adverseRowCount rows are revoked or
	// suspended, so each of them needs an event.
	authorities     []*trusttest.Authority
	adverseRowCount int
	changedRowCount int // valid rows that timeChanges has revoked

	token    string   // of the connector, unless it has profiles
	syncArgs []string // for every run of the connector on the table
}

// startConnectorSite starts the nodes. The home province has two operated authorities, of which the
// first owns the table. The caller must call publishAuthorities.
func startConnectorSite(tb testing.TB, rateLimit config.Rate) *connectorSite {
	return startSiteWithNodes(tb, rateLimit, 3)
}

func startSiteWithNodes(tb testing.TB, rateLimit config.Rate, homeNodeCount int) *connectorSite {
	grants := newGrants("office-", 2)
	for i := range grants {
		grants[i].Operated = true
	}

	home := nodetest.ClusterPlan{
		Province:      sample.Code,
		NodeCount:     homeNodeCount,
		TLS:           true,
		HasSubjectKey: true,
		Authorities:   grants,
		Configure: func(cfg *config.Config) {
			useSmallReserve(cfg)
			cfg.API.Rate = rateLimit
		},
	}
	plan := nodetest.Plan{
		Binary:   hutongBinary(tb),
		Clusters: []nodetest.ClusterPlan{home, {Province: "330000", Configure: useSmallReserve}},
	}

	f := startFederation(tb, plan)
	owner := f.Provinces[sample.Code].Authorities[0]
	s := &connectorSite{
		Federation:  f,
		program:     plan.Binary,
		homeNode:    f.Clusters[0].Nodes[0],
		authorities: []*trusttest.Authority{owner},
		syncArgs:    []string{writeQuery(tb, "SELECT identifier, status, changed FROM licences")},
	}

	s.addTokens(tb)
	s.token = owner.Token
	return s
}

// useSmallReserve is like useProductionSettings, but keeps the nodes' emergency reserves from taking
// a quarter of the disk that a benchmark may use.
func useSmallReserve(cfg *config.Config) {
	useProductionSettings(cfg)
	cfg.Disk.ReserveMiB = new(1)
}

// publishAuthorities publishes the trust lists. The table's authorities may issue PDFs, and have a
// heartbeat interval, without which a connector does not run.
func (s *connectorSite) publishAuthorities(tb testing.TB) {
	isInTable := map[string]bool{}
	for _, a := range s.authorities {
		isInTable[a.ID] = true
	}

	anchors := s.Provinces[sample.Code].NewAnchors
	for i, anchor := range anchors {
		if isInTable[anchor.ID] {
			anchors[i].StatusCoverage.Interval = uint32(issuerHeartbeatInterval.Seconds())
			anchors[i].Formats = append(slices.Clip(anchor.Formats), pdf.Format)
		}
	}

	publishLists(tb, s.Federation)
}

// startPostgreSQL fails if PostgreSQL is not installed, because a skipped benchmark prints nothing.
func startPostgreSQL(b *testing.B) *servers.Database {
	db, err := servers.StartPostgreSQL(b.Context())
	if err != nil {
		b.Fatal(err)
	}

	closeAtEnd(b, db.Close)
	return db
}

// createTable starts PostgreSQL and fills the table.
func (s *connectorSite) createTable(b *testing.B, adverseRowCount int) {
	s.db = startPostgreSQL(b)
	s.adverseRowCount = adverseRowCount

	// A first load that has mostly adverse rows needs either a confirmation or --limit.
	limit := strconv.Itoa(2 * (adverseRowCount + validRowCount))
	s.syncArgs = append(s.syncArgs, "--limit", limit, "--state", filepath.Join(b.TempDir(), "state"))

	s.execSQL(b, "CREATE UNLOGGED TABLE licences (authority text, identifier text, status text, changed timestamptz)")
	s.insertRows(b, 0, adverseRowCount/2, "吊销")
	s.insertRows(b, adverseRowCount/2, adverseRowCount, "暂扣")
	s.insertRows(b, adverseRowCount, adverseRowCount+validRowCount, "正常")
	s.execSQL(b, "CREATE INDEX ON licences (identifier); CREATE INDEX ON licences (changed); ANALYZE licences")
}

func (s *connectorSite) execSQL(b *testing.B, statement string, args ...any) {
	if _, err := s.db.DB.ExecContext(b.Context(), statement, args...); err != nil {
		b.Fatal(err)
	}
}

func (s *connectorSite) insertRows(b *testing.B, from, to int, status string) {
	const (
		rowsPerStatement = 20_000
		statement        = `INSERT INTO licences
			SELECT unnest($1::text[]), unnest($2::text[]), $3, now() - (1 + random() * 1000) * interval '1 day'`
	)

	for ; from < to; from += rowsPerStatement {
		var codes, identifiers []string
		for row := from; row < min(to, from+rowsPerStatement); row++ {
			codes = append(codes, s.ownerOf(row).Code)
			identifiers = append(identifiers, s.identifierOf(row))
		}

		s.execSQL(b, statement, codes, identifiers, status)
	}
}

func (s *connectorSite) ownerOf(row int) *trusttest.Authority {
	return s.authorities[row%len(s.authorities)]
}

func (s *connectorSite) identifierOf(row int) string {
	serial := fmt.Sprintf("%012d", row)
	return trusttest.Must(identifier.NewLicence(propertyTitleType, s.ownerOf(row).Code, serial, 1)).Text()
}

// issueCode returns an HT1 code for the licence in a row.
func (s *connectorSite) issueCode(row int) string {
	claims := s.ownerOf(row).Claims()
	claims.Handle = s.SubjectKeys[sample.Code].Handle(s.identifierOf(row))
	return s.ownerOf(row).Encode(claims)
}

// newIssuerCommand returns a `hutong issuer` command that talks to the home province.
func (s *connectorSite) newIssuerCommand(ctx context.Context, token string, args ...string) *exec.Cmd {
	args = slices.Concat([]string{"issuer"}, args, []string{"--node", s.homeNode.URL()})
	cmd := exec.CommandContext(ctx, s.program, args...)
	cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+token, "HUTONG_LANG=en")
	if s.db != nil {
		cmd.Env = append(cmd.Env, "HUTONG_DATABASE="+s.db.Address)
	}

	return cmd
}

func (s *connectorSite) newSyncCommand(ctx context.Context, args ...string) *exec.Cmd {
	return s.newIssuerCommand(ctx, s.token, slices.Concat([]string{"sync"}, s.syncArgs, args)...)
}

// A finishedCommand is the output and the cost of a command, from its start to its exit.
type finishedCommand struct {
	stdout     []byte
	wallTime   time.Duration
	cpuTime    time.Duration
	peakMemory int64
}

// runToEnd runs a command, which must succeed.
func runToEnd(b *testing.B, cmd *exec.Cmd) (result finishedCommand) {
	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	start := time.Now()
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}

	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()

	// The peak in the exit status would include the memory of this process, so poll for it.
	for tick := time.Tick(10 * time.Millisecond); ; {
		select {
		case <-tick:
			result.peakMemory = max(result.peakMemory, memoryOf(cmd.Process.Pid).peak)
		case err := <-exited:
			if err != nil {
				b.Fatalf("%s: %v\n%.2000s%.2000s", cmd, err, &stdout, &stderr)
			}

			result.stdout = stdout.Bytes()
			result.wallTime = time.Since(start)
			result.cpuTime = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			return result
		}
	}
}

// syncOnce lets the connector compare the whole table once. Afterwards, the log must have exactly the
// expected events, and the licence in the first row must be revoked.
func (s *connectorSite) syncOnce(b *testing.B) finishedCommand {
	result := runToEnd(b, s.newSyncCommand(b.Context(), "--once"))
	if err := s.checkEventCount(b.Context(), s.expectedEventCount()); err != nil {
		b.Fatal(err)
	}

	waitForVerdict(b, s.homeNode, s.issueCode(0), expectRevoked)
	return result
}

// expectedEventCount counts one event for each row, which lists a valid one, and one for each change.
func (s *connectorSite) expectedEventCount() int {
	return s.adverseRowCount + validRowCount + s.changedRowCount
}

func (s *connectorSite) checkEventCount(ctx context.Context, want int) error {
	eventCount := 0
	for _, authority := range s.authorities {
		for page := (api.AuthorityBatchPage{More: true}); page.More; {
			cursor := page.Next
			var err error
			page, err = client.RetryWhileBusy(ctx, func() (api.AuthorityBatchPage, error) {
				return s.homeNode.Client.AuthorityBatches(ctx, authority.Token, cursor)
			})
			if err != nil {
				return err
			}

			for i := range page.Batches {
				eventCount += len(trusttest.Must(page.Batches[i].Entries()))
			}
		}
	}

	if eventCount != want {
		return fmt.Errorf("%w: the log has %d events, want %d", errWrongResult, eventCount, want)
	}

	return nil
}

// startService runs the connector until b ends. It returns the process ID once the connector has logged
// readyText.
func (s *connectorSite) startService(b *testing.B, readyText string, args ...string) (pid int) {
	logFile := trusttest.Must(os.Create(filepath.Join(b.TempDir(), "connector.log")))
	defer logFile.Close()

	cmd := s.newSyncCommand(context.Background(), args...)
	cmd.Stderr = logFile
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}

	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	closeAtEnd(b, func() error {
		_ = cmd.Process.Signal(syscall.SIGTERM) // the connector may already have exited
		return <-exited
	})

	waitFor(b, "the connector logs "+readyText, func() (bool, error) {
		hasExited := len(exited) > 0
		log, err := os.ReadFile(logFile.Name())
		if hasExited {
			return false, fmt.Errorf("the connector has exited:\n%s", log)
		}

		return strings.Contains(string(log), readyText), err
	})

	return cmd.Process.Pid
}

// timeChanges revokes one licence per iteration in the table, and times it until the other province's
// verdict is invalid. The connector must be running.
func (s *connectorSite) timeChanges(b *testing.B) (durations latencies) {
	remoteNode := s.Clusters[1].Nodes[0]
	for b.Loop() {
		if s.changedRowCount == validRowCount {
			b.Fatalf("the table has rows for only %d samples", validRowCount)
		}

		row := s.adverseRowCount + s.changedRowCount
		s.changedRowCount++
		code := s.issueCode(row)
		waitForVerdict(b, remoteNode, code, expectValid)

		time.Sleep(rand.N(time.Second)) // make the change at a random time between two polls
		start := time.Now()
		s.execSQL(b, "UPDATE licences SET status = '吊销', changed = now() WHERE identifier = $1", s.identifierOf(row))
		waitForVerdict(b, remoteNode, code, expectRevoked)
		durations = append(durations, time.Since(start))
	}

	return durations
}

// measureComparisons runs the connector once per iteration, on a table that it has already loaded.
func (s *connectorSite) measureComparisons(b *testing.B) {
	var wallTimes, cpuTimes latencies
	var peakMemory int64
	for b.Loop() {
		result := s.syncOnce(b)
		wallTimes = append(wallTimes, result.wallTime)
		cpuTimes = append(cpuTimes, result.cpuTime)
		peakMemory = max(peakMemory, result.peakMemory)
	}

	b.ReportMetric(median(wallTimes).Seconds(), "sec/pass")
	b.ReportMetric(median(cpuTimes).Seconds(), "cpu-sec/pass")
	b.ReportMetric(float64(peakMemory), "peak-B")
	b.ReportMetric(0, "ns/op")
}

func TestMissingEventsAreNoticed(t *testing.T) {
	s := startConnectorSite(t, config.Rate{})
	s.publishAuthorities(t)
	if err := s.checkEventCount(t.Context(), 1); !errors.Is(err, errWrongResult) {
		t.Errorf("checkEventCount(1) of an empty log = %v, want %v", err, errWrongResult)
	}
}

// writeQuery returns the path of a new file with a query.
func writeQuery(tb testing.TB, query string) string {
	path := filepath.Join(tb.TempDir(), "licences.sql")
	if err := os.WriteFile(path, []byte(query), 0o600); err != nil {
		tb.Fatal(err)
	}

	return path
}
