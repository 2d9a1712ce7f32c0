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
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// SyncOptions configures Sync.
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
	CompareTime       float64 `json:"compare_s"`       // of a table that the connector knows
	CompareBytes      float64 `json:"compare_rss_mib"` // the higher peak of the first comparison and the second
	FilesPerSecond    float64 `json:"files_per_s"`     // of a first load of sealed PDFs
	FileCPU           float64 `json:"file_cpu_ms"`
	AffirmedPerSecond float64 `json:"affirmed_per_s"` // of `issuer affirm` on the same files
	AffirmCPU         float64 `json:"affirm_cpu_ms"`
	Cores             int     `json:"cores"`
}

// Print implements the report.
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
	office *trusttest.Authority
	db     *servers.Database
	f      *SyncFigures
}

// Sync measures `hutong issuer sync` against PostgreSQL.
func Sync(ctx context.Context, o SyncOptions) (_ *SyncReport, err error) {
	if err := inRange("files", 1, 100_000, o.Files); err != nil {
		return nil, err
	}

	if err := inRange("rows", 100, MaxEvents, o.Rows); err != nil {
		return nil, err
	}

	if err := inRange("samples", 1, 100, o.Samples); err != nil {
		return nil, err
	}

	if err := inRange("compare-rows", o.Rows, MaxEvents, o.CompareRows); err != nil {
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

	home := nodetest.ClusterPlan{
		Province:      sample.Code,
		NodeCount:     clusterNodes,
		TLS:           true,
		HasSubjectKey: true,
		Authorities:   grants("office-", 2),
		Configure:     configure,
	}
	home.Authorities[0].Operated = true
	home.Authorities[1].Operated = true
	r := &SyncReport{Bench: "sync", Figures: SyncFigures{Rows: o.Rows, Cores: cores()}}
	plan := nodetest.Plan{
		Binary:   o.Binary,
		Clusters: []nodetest.ClusterPlan{home, {Province: "330000", Configure: configure}},
	}
	return r, withFederation(ctx, plan, func(f *nodetest.Federation) error {
		s := &syncRun{o, f, f.Provinces[sample.Code].Authorities[0], db, &r.Figures}
		for _, step := range []func(context.Context) error{
			s.requireHeartbeats,
			s.firstLoad,
			s.follow,
			s.compare,
			s.files,
		} {
			if err := step(ctx); err != nil {
				return err
			}
		}

		return nil
	})
}

// requireHeartbeats lists a heartbeat interval for the office, without which the connector does not
// run, and lets it issue PDFs.
func (s *syncRun) requireHeartbeats(ctx context.Context) error {
	l := s.Provinces[sample.Code].DraftList()
	a := &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == s.office.ID })]
	a.StatusCoverage.Interval = 3600
	a.Formats = append(slices.Clip(a.Formats), pdf.Format)
	return s.Publish(ctx, l)
}

func (s *syncRun) id(n int) string {
	return must(identifier.NewLicence(titleType, s.office.Code, fmt.Sprintf("%012d", n), 1)).Text()
}

// insert adds the licences [from, to) with a status.
func (s *syncRun) insert(ctx context.Context, from, to int, word string) error {
	const statement = `INSERT INTO licences SELECT unnest(string_to_array($1, ',')), $2, now() - interval '1 day' - random() * interval '1000 days'`
	for from < to {
		var ids []string
		for ; from < to && len(ids) < 20_000; from++ {
			ids = append(ids, s.id(from))
		}

		if _, err := s.db.DB.ExecContext(ctx, statement, strings.Join(ids, ","), word); err != nil {
			return err
		}
	}

	return nil
}

// command returns the connector for the table. --limit stands for the confirmation that a first
// load of only adverse rows needs.
func (s *syncRun) command(ctx context.Context, args ...string) *exec.Cmd {
	return s.connector(
		ctx,
		"sync",
		append(args, "--query", "SELECT identifier, status, changed FROM licences", "--limit", strconv.Itoa(s.Rows))...,
	)
}

// connector returns `hutong issuer sync` with a state directory of some name.
func (s *syncRun) connector(ctx context.Context, state string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.Binary, append([]string{
		"issuer", "sync", "--node", s.Nodes()[0].Client.BaseURL(),
		"--state", filepath.Join(s.Clusters[0].Dir, state), "--lang", "en",
	}, args...)...)
	cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+s.office.Token, "HUTONG_DATABASE="+s.db.Address)
	return cmd
}

func (s *syncRun) firstLoad(ctx context.Context) error {
	s.Progress(fmt.Sprintf("filling a table with %d rows", s.Rows))
	err := s.db.Exec(ctx, "CREATE UNLOGGED TABLE licences (identifier text, status text, changed timestamptz)")
	if err != nil {
		return err
	}

	if err := s.insert(ctx, 0, s.Rows/2, "注销"); err != nil {
		return err
	}

	if err := s.insert(ctx, s.Rows/2, s.Rows, "暂扣"); err != nil {
		return err
	}

	err = s.db.Exec(
		ctx,
		"CREATE INDEX by_identifier ON licences (identifier); CREATE INDEX by_time ON licences (changed); ANALYZE licences",
	)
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
	if output, err := s.command(ctx, "--once").CombinedOutput(); err != nil {
		return fmt.Errorf("the first load: %w\n%s", err, output)
	}

	took := time.Since(start)
	for page := (api.OwnBatches{More: true}); page.More; {
		after := page.Next
		page, err = client.WhileBusy(ctx, func() (api.OwnBatches, error) {
			return s.Nodes()[0].Client.OwnBatches(ctx, s.office.Token, after)
		})
		if err != nil {
			return err
		}

		for i := range page.Batches {
			s.f.Statuses += len(must(page.Batches[i].Entries()))
		}
	}

	s.f.PerSecond = float64(s.f.Statuses) / took.Seconds()
	s.Progress(fmt.Sprintf("%d statuses in %.1f s", s.f.Statuses, took.Seconds()))
	return require(s.f.Statuses == s.Rows, fmt.Sprintf("the log has %d events, want %d", s.f.Statuses, s.Rows))
}

// serve starts the connector, waits until it has compared the whole table and has sent all, calls
// use with its process id, and stops it.
func (s *syncRun) serve(ctx context.Context, use func(pid int) error) error {
	cmd := s.command(ctx)
	stderr := must(cmd.StderrPipe())
	if err := cmd.Start(); err != nil {
		return err
	}

	lines := bufio.NewScanner(stderr)
	last := ""
	ready := false
	for !ready && lines.Scan() {
		last = lines.Text()
		ready = strings.Contains(last, "following the source")
	}

	err := require(ready, "the connector has ended: "+last)
	if ready {
		err = use(cmd.Process.Pid)
	}

	_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
	_, _ = io.Copy(io.Discard, stderr)
	return errors.Join(err, cmd.Wait())
}

func (s *syncRun) follow(ctx context.Context) error {
	s.Progress("single changes")
	if err := s.insert(ctx, s.Rows, s.Rows+s.Samples, "正常"); err != nil {
		return err
	}

	await := func(code string, want verdict.Result) error {
		ctx, cancel := context.WithTimeout(ctx, syncWithin)
		defer cancel()
		return nodetest.WaitUntil(ctx, "the other province says "+string(want), func() (bool, error) {
			v, err := s.Clusters[1].Nodes[0].Client.Verify(ctx, verdict.Request{Credential: code})
			return err == nil && v.Result == want, err
		})
	}

	return s.serve(ctx, func(int) error {
		var times []float64
		for n := s.Rows; n < s.Rows+s.Samples; n++ {
			claims := s.office.Claims()
			claims.Handle = s.SubjectKeys[sample.Code].Handle(s.id(n))
			code := s.office.Encode(claims)

			if err := await(code, verdict.Valid); err != nil {
				return err
			}

			// at any time between two polls
			if err := delay.Sleep(ctx, rand.N(time.Second)); err != nil {
				return err
			}

			start := time.Now()
			err := s.db.Exec(
				ctx,
				"UPDATE licences SET status = '吊销', changed = now() WHERE identifier = '"+s.id(n)+"'",
			)
			if err != nil {
				return err
			}

			if err := await(code, verdict.Invalid); err != nil {
				return err
			}

			times = append(times, milliseconds(time.Since(start)))
		}

		s.f.Everywhere = median(times)
		s.f.Slowest = slices.Max(times)
		return nil
	})
}

func (s *syncRun) compare(ctx context.Context) error {
	s.f.CompareRows = max(s.CompareRows, s.Rows+s.Samples)
	s.Progress(fmt.Sprintf("filling the table to %d rows", s.f.CompareRows))
	if err := s.db.Exec(ctx, "DROP INDEX by_identifier, by_time"); err != nil {
		return err
	}

	if err := s.insert(ctx, s.Rows+s.Samples, s.f.CompareRows, "正常"); err != nil {
		return err
	}

	for _, stage := range []string{"a comparison with new rows", "a comparison without"} {
		s.Progress(stage)
		start := time.Now()
		err := s.serve(ctx, func(pid int) error {
			s.f.CompareTime = time.Since(start).Seconds()
			s.f.CompareBytes = max(s.f.CompareBytes, float64(memoryOf(pid).peak)/(1<<20))
			s.Progress(fmt.Sprintf("%.1f s, and at most %.0f MiB so far", s.f.CompareTime, s.f.CompareBytes))
			return nil
		})
		if err != nil {
			return err
		}
	}

	return nil
}
