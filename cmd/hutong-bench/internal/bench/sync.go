package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// SyncOptions configures MeasureSync.
type SyncOptions struct {
	Binary                            string // runs `node` and `issuer sync`
	Rows, CompareRows, Samples, Files int
	Progress                          func(stage string)
}

// A SyncReport is the output of `hutong-bench sync`.
type SyncReport struct {
	Bench   string      `json:"bench"`
	Figures SyncFigures `json:"figures"`
}

// SyncFigures are absolute results. The database, the nodes and the connector share the machine.
type SyncFigures struct {
	Rows              int     `json:"rows"`
	Statuses          int     `json:"statuses"`       // events in the log after the first load
	PerSecond         float64 `json:"statuses_per_s"` // from the start of the command to its exit
	Everywhere        float64 `json:"change_everywhere_ms"`
	Slowest           float64 `json:"change_everywhere_max_ms"`
	CompareRows       int     `json:"compare_rows"`
	CompareTime       float64 `json:"compare_s"`       // for a table that the connector has already seen
	CompareBytes      float64 `json:"compare_rss_mib"` // the higher peak of the first comparison and the second
	FilesPerSecond    float64 `json:"files_per_s"`     // of a first load of sealed PDFs
	FileCPU           float64 `json:"file_cpu_ms"`
	AffirmedPerSecond float64 `json:"affirmed_per_s"` // of `issuer affirm` on the same files
	AffirmCPU         float64 `json:"affirm_cpu_ms"`
	Cores             int     `json:"cores"`
}

// Print writes the report as text.
func (r *SyncReport) Print(w io.Writer) {
	f := r.Figures
	fmt.Fprintf(w, "PostgreSQL, four nodes and the connector, on %d cores\n\n", f.Cores)
	fmt.Fprintf(w, "first load of %d rows: %.0f statuses per second\n", f.Rows, f.PerSecond)
	fmt.Fprintf(w, "from an UPDATE to the verdict in another province: %.0f ms (median), %.0f ms (slowest)\n",
		f.Everywhere, f.Slowest)
	fmt.Fprintf(w, "comparison of %d rows: %.1f s, %.0f MiB\n", f.CompareRows, f.CompareTime, f.CompareBytes)
	fmt.Fprintf(w, "first load of PDFs of 1.3 MB: %.0f per second, %.1f ms of processor time each\n",
		f.FilesPerSecond, f.FileCPU)
	fmt.Fprintf(w, "issuer affirm on the same files: %.0f per second (%.2f of that), %.1f ms each\n",
		f.AffirmedPerSecond, f.AffirmedPerSecond/f.FilesPerSecond, f.AffirmCPU)
}

// A syncRun is one authority with its database.
type syncRun struct {
	SyncOptions
	*nodetest.Federation
	authority *trusttest.Authority
	db        *servers.Database
	figures   *SyncFigures
}

// MeasureSync measures `hutong issuer sync` against PostgreSQL.
func MeasureSync(ctx context.Context, opts SyncOptions) (_ *SyncReport, err error) {
	if err := validateRange("files", 1, 100_000, opts.Files); err != nil {
		return nil, err
	}

	if err := validateRange("rows", 100, MaxEvents, opts.Rows); err != nil {
		return nil, err
	}

	if err := validateRange("samples", 1, 100, opts.Samples); err != nil {
		return nil, err
	}

	if err := validateRange("compare-rows", opts.Rows, MaxEvents, opts.CompareRows); err != nil {
		return nil, err
	}

	db, err := servers.StartPostgreSQL(ctx)
	if err != nil {
		return nil, err
	}

	defer func() { err = errors.Join(err, db.Close()) }()

	configure := func(cfg *config.Config) {
		cfg.Cluster.RaftHeartbeat = config.Duration(time.Second)
		cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
		cfg.Disk = config.Disk{}
		cfg.Log.Level = "warn"
		cfg.API.Rate = config.Rate{PerSecond: 200, Burst: 400}
	}

	homePlan := nodetest.ClusterPlan{
		Province:      sample.Code,
		NodeCount:     clusterSize,
		TLS:           true,
		HasSubjectKey: true,
		Authorities:   newGrants("office-", 2),
		Configure:     configure,
	}
	homePlan.Authorities[0].Operated = true
	homePlan.Authorities[1].Operated = true
	r := &SyncReport{Bench: "sync", Figures: SyncFigures{Rows: opts.Rows, Cores: coreCount()}}
	plan := nodetest.Plan{
		Binary:   opts.Binary,
		Clusters: []nodetest.ClusterPlan{homePlan, {Province: "330000", Configure: configure}},
	}
	return r, withFederation(ctx, plan, func(f *nodetest.Federation) error {
		s := &syncRun{opts, f, f.Provinces[sample.Code].Authorities[0], db, &r.Figures}
		for _, step := range []func(context.Context) error{
			s.requireHeartbeats,
			s.measureFirstLoad,
			s.measureChanges,
			s.measureComparison,
			s.measureFileLoad,
		} {
			if err := step(ctx); err != nil {
				return err
			}
		}

		return nil
	})
}

// requireHeartbeats publishes a trust list that gives the authority a heartbeat interval, without
// which the connector does not run, and lets the authority issue PDFs.
func (s *syncRun) requireHeartbeats(ctx context.Context) error {
	draft := s.Provinces[sample.Code].DraftList()
	a := &draft.Anchors[slices.IndexFunc(draft.Anchors, func(a list.Anchor) bool { return a.ID == s.authority.ID })]
	a.StatusCoverage.Interval = 3600
	a.Formats = append(slices.Clip(a.Formats), pdf.Format)
	return s.Publish(ctx, draft)
}

func (s *syncRun) licenceID(n int) string {
	return must(identifier.NewLicence(propertyTitleType, s.authority.Code, fmt.Sprintf("%012d", n), 1)).Text()
}

// insertLicences adds the licences [from, to) with a status.
func (s *syncRun) insertLicences(ctx context.Context, from, to int, status string) error {
	const statement = `INSERT INTO licences SELECT unnest(string_to_array($1, ',')), $2, now() - interval '1 day' - random() * interval '1000 days'`
	for from < to {
		var ids []string
		for ; from < to && len(ids) < 20_000; from++ {
			ids = append(ids, s.licenceID(from))
		}

		if _, err := s.db.DB.ExecContext(ctx, statement, strings.Join(ids, ","), status); err != nil {
			return err
		}
	}

	return nil
}

// tableSyncCommand returns the connector command for the table. --limit replaces the confirmation
// that is required when a first load has only adverse rows.
func (s *syncRun) tableSyncCommand(ctx context.Context, args ...string) *exec.Cmd {
	return s.syncCommand(ctx, "sync",
		append(args, "--query", "SELECT identifier, status, changed FROM licences", "--limit", strconv.Itoa(s.Rows))...)
}

// syncCommand returns a `hutong issuer sync` command whose state directory is named stateName.
func (s *syncRun) syncCommand(ctx context.Context, stateName string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.Binary, append([]string{
		"issuer", "sync", "--node", s.Nodes()[0].Client.BaseURL(),
		"--state", filepath.Join(s.Clusters[0].Dir, stateName), "--lang", "en",
	}, args...)...)
	cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+s.authority.Token, "HUTONG_DATABASE="+s.db.Address,
		"HUTONG_LANG=en") // withConnector looks for an English message
	return cmd
}

func (s *syncRun) measureFirstLoad(ctx context.Context) error {
	s.Progress(fmt.Sprintf("filling a table with %d rows", s.Rows))
	err := s.db.Exec(ctx, "CREATE UNLOGGED TABLE licences (identifier text, status text, changed timestamptz)")
	if err != nil {
		return err
	}

	if err := s.insertLicences(ctx, 0, s.Rows/2, "注销"); err != nil {
		return err
	}

	if err := s.insertLicences(ctx, s.Rows/2, s.Rows, "暂扣"); err != nil {
		return err
	}

	err = s.db.Exec(ctx,
		"CREATE INDEX by_identifier ON licences (identifier); CREATE INDEX by_time ON licences (changed); ANALYZE licences")
	if err != nil {
		return err
	}

	if err := s.WaitForLists(ctx, s.Nodes()[0]); err != nil {
		return err
	}

	if err := s.WaitForLists(ctx, s.Clusters[1].Nodes[0]); err != nil {
		return err
	}

	s.Progress("the first load")
	start := time.Now()
	if output, err := s.tableSyncCommand(ctx, "--once").CombinedOutput(); err != nil {
		return fmt.Errorf("running the first load: %w\n%s", err, output)
	}

	elapsed := time.Since(start)
	for page := (api.AuthorityBatchPage{More: true}); page.More; {
		cursor := page.Next
		page, err = client.RetryWhileBusy(ctx, func() (api.AuthorityBatchPage, error) {
			return s.Nodes()[0].Client.AuthorityBatches(ctx, s.authority.Token, cursor)
		})
		if err != nil {
			return err
		}

		for i := range page.Batches {
			s.figures.Statuses += len(must(page.Batches[i].Entries()))
		}
	}

	s.figures.PerSecond = float64(s.figures.Statuses) / elapsed.Seconds()
	s.Progress(fmt.Sprintf("%d statuses in %.1f s", s.figures.Statuses, elapsed.Seconds()))
	return require(
		s.figures.Statuses == s.Rows,
		fmt.Sprintf("the log has %d events, expected %d", s.figures.Statuses, s.Rows),
	)
}

// withConnector starts the connector, waits until it has compared the whole table and sent all
// changes, calls use with its process ID, and stops it.
func (s *syncRun) withConnector(ctx context.Context, use func(pid int) error) error {
	cmd := s.tableSyncCommand(ctx)
	stderr := must(cmd.StderrPipe())
	if err := cmd.Start(); err != nil {
		return err
	}

	lines := bufio.NewScanner(stderr)
	lastLine := ""
	isReady := false
	for !isReady && lines.Scan() {
		lastLine = lines.Text()
		isReady = strings.Contains(lastLine, connector.ReadyMessage)
	}

	err := require(isReady, "the connector exited before it was ready: "+lastLine)
	if isReady {
		err = use(cmd.Process.Pid)
	}

	_ = cmd.Process.Signal(syscall.SIGTERM) // the connector may already have exited
	_, _ = io.Copy(io.Discard, stderr)
	return errors.Join(err, cmd.Wait())
}

func (s *syncRun) measureChanges(ctx context.Context) error {
	s.Progress("single changes")
	if err := s.insertLicences(ctx, s.Rows, s.Rows+s.Samples, "正常"); err != nil {
		return err
	}

	await := func(code string, want verdict.Result) error {
		ctx, cancel := context.WithTimeout(ctx, syncTimeout)
		defer cancel()
		return nodetest.WaitFor(ctx, "the other province says "+string(want), func() (bool, error) {
			v, err := s.Clusters[1].Nodes[0].Client.Verify(ctx, verdict.Request{Credential: code})
			return err == nil && v.Result == want, err
		})
	}

	return s.withConnector(ctx, func(int) error {
		var times []float64
		for n := s.Rows; n < s.Rows+s.Samples; n++ {
			claims := s.authority.Claims()
			claims.Handle = s.SubjectKeys[sample.Code].Handle(s.licenceID(n))
			code := s.authority.Encode(claims)

			if err := await(code, verdict.Valid); err != nil {
				return err
			}

			// Make the change at a random time between two polls.
			if err := delay.Sleep(ctx, rand.N(time.Second)); err != nil {
				return err
			}

			start := time.Now()
			err := s.db.Exec(
				ctx,
				"UPDATE licences SET status = '吊销', changed = now() WHERE identifier = '"+s.licenceID(n)+"'",
			)
			if err != nil {
				return err
			}

			if err := await(code, verdict.Invalid); err != nil {
				return err
			}

			times = append(times, milliseconds(time.Since(start)))
		}

		s.figures.Everywhere = median(times)
		s.figures.Slowest = slices.Max(times)
		return nil
	})
}

func (s *syncRun) measureComparison(ctx context.Context) error {
	s.figures.CompareRows = max(s.CompareRows, s.Rows+s.Samples)
	s.Progress(fmt.Sprintf("filling the table to %d rows", s.figures.CompareRows))
	if err := s.db.Exec(ctx, "DROP INDEX by_identifier, by_time"); err != nil {
		return err
	}

	if err := s.insertLicences(ctx, s.Rows+s.Samples, s.figures.CompareRows, "正常"); err != nil {
		return err
	}

	for _, stage := range []string{"a comparison with new rows", "a comparison without new rows"} {
		s.Progress(stage)
		start := time.Now()
		err := s.withConnector(ctx, func(pid int) error {
			s.figures.CompareTime = time.Since(start).Seconds()
			s.figures.CompareBytes = max(s.figures.CompareBytes, float64(memoryOf(pid).peak)/(1<<20))
			s.Progress(
				fmt.Sprintf("%.1f s, and at most %.0f MiB so far", s.figures.CompareTime, s.figures.CompareBytes),
			)
			return nil
		})
		if err != nil {
			return err
		}
	}

	return nil
}
