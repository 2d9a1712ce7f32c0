//go:build integration

package connector_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func (o *office) wantEvents(subjects, each int) {
	o.Helper()
	all := o.events()
	for _, n := range all {
		if n != each {
			o.Fatalf("a licence has %d events, want %d", n, each)
		}
	}

	if len(all) != subjects {
		o.Fatalf("%d licences have events, want %d", len(all), subjects)
	}
}

// killed ends the program with SIGKILL: at random times, and while a batch is on its way. That
// batch reaches the node only just before its successor's.
func killed(o *office, program string) {
	const rows = 2*statuslog.MaxEvents + 100
	o.insert(100, rows)
	node := httputil.NewSingleHostReverseProxy(must(url.Parse(o.node.BaseURL())))
	node.ErrorHandler = func(http.ResponseWriter, *http.Request, error) {} // the client is dead
	var victim atomic.Pointer[os.Process]
	var delayed atomic.Pointer[http.Request]
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/status-batches" {
			if late := delayed.Swap(nil); late != nil {
				node.ServeHTTP(httptest.NewRecorder(), late)
			} else if p := victim.Swap(nil); p != nil {
				body, err := io.ReadAll(r.Body)
				late := r.Clone(o.Context())
				late.Body = io.NopCloser(strings.NewReader(string(body)))
				if err == nil {
					delayed.Store(late)
				}

				_ = p.Kill()
				return
			}
		}

		node.ServeHTTP(w, r)
	}))

	defer proxy.Close()

	run := func(kill func(*os.Process)) ([]byte, error) {
		cmd := exec.Command(
			program, "issuer", "sync", "--once", "--node", proxy.URL, "--state", o.cfg.StateDir,
			"--query", o.database.Query, "--limit", "100000",
		)
		var output strings.Builder
		cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+o.Token, "HUTONG_DATABASE="+o.db.Address)
		cmd.Stdout = &output
		cmd.Stderr = &output
		must(0, cmd.Start())
		kill(cmd.Process)
		err := cmd.Wait()
		return []byte(output.String()), err
	}

	for round, word := range []string{"暂扣", "正常"} {
		o.sql("UPDATE $T SET zt = '%s', changed = '2025-01-0%d 00:00:00'", word, round+1)
		start := time.Now()
		if _, err := run(victim.Store); err == nil || delayed.Load() == nil {
			o.Fatalf("the run ended with %v, want it killed with a batch on its way", err)
		}

		for took, i := time.Since(start), 0; i < 4; i++ {
			_, _ = run(func(p *os.Process) { time.AfterFunc(rand.N(2*took), func() { _ = p.Kill() }) })
		}

		if output, err := run(func(*os.Process) {}); err != nil {
			o.Fatalf("the last run: %v\n%s", err, output)
		}

		o.wantEvents(rows, round+1)
	}

	o.want("valid valid")
}

// A meeting lets two connectors finish their first read together, so that both decide on the same log.
type meeting struct {
	connector.Source
	arrive func()
}

func (m meeting) Read(ctx context.Context, since time.Time, each func(*source.Row) error) (source.ReadResult, error) {
	defer m.arrive()
	return m.Source.Read(ctx, since, each)
}

func twoAtOnce(o *office) {
	db := must(source.NewDatabase(o.database))
	defer db.Close()

	o.cfg.DailyChangeLimit = 100
	stateDirs := map[string]string{"one": o.TempDir(), "two": o.TempDir()}
	for name, dir := range stateDirs {
		o.cfg.StateDir = dir
		o.cfg.SourceName = name
		o.confirmAdditionalSource()
		o.once(0, false)
	}

	o.set("暂扣", "n < 30")

	var read, ended sync.WaitGroup
	read.Add(2)
	for name, dir := range stateDirs {
		o.cfg.StateDir = dir
		o.cfg.SourceName = name
		o.cfg.Source = meeting{db, sync.OnceFunc(func() {
			read.Done()
			read.Wait()
		})}

		c, done := o.open()
		ended.Go(func() {
			defer done()
			if _, err := c.RunPass(o.Context()); err != nil {
				o.Error(err)
			}
		})
	}

	ended.Wait()
	o.wantEvents(30, 1)
}

// secondOfficer starts with a person's token, which the cluster treats as a leader of release 1.0
// treats every token.
func secondOfficer(o *office) {
	o.set("吊销", "n < 2")
	o.set("暂扣", "n BETWEEN 2 AND 6") // above the daily allowance
	if _, err := o.try(); !errors.Is(err, connector.ErrApprovalRequired) {
		o.Fatalf("RunPass() = %v, want ErrApprovalRequired", err)
	}

	if !o.profile().Overdue {
		o.Error("the connector has sent a heartbeat although its changes were refused")
	}

	o.useMachineToken()
	o.once(7, false)
	o.want("revoked revoked suspended")
	if o.profile().Overdue {
		o.Error("the connector has sent no heartbeat")
	}
}
