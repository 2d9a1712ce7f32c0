//go:build integration

package connector_test

import (
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func (o *office) assertEventsPerLicence(subjects, each int) {
	o.Helper()
	all := o.countEventsBySubject()
	for _, n := range all {
		if n != each {
			o.Fatalf("a licence has %d events, want %d", n, each)
		}
	}

	if len(all) != subjects {
		o.Fatalf("%d licences have events, want %d", len(all), subjects)
	}
}

// testKilledConnector ends the program with SIGKILL: at random times, and while a batch is on its way. That
// batch reaches the node only just before its successor's.
func testKilledConnector(o *office, program string) {
	const rows = 2*statuslog.MaxEvents + 100
	o.insertValidRows(100, rows)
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
			o.writeQuery(o.database.Query), "--limit", "100000",
		)
		var output strings.Builder
		cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+o.cfg.Token, "HUTONG_DATABASE="+o.db.Address)
		cmd.Stdout = &output
		cmd.Stderr = &output
		must(0, cmd.Start())
		kill(cmd.Process)
		err := cmd.Wait()
		return []byte(output.String()), err
	}

	for round, word := range []string{"暂扣", "正常"} {
		o.execSQL("UPDATE $T SET zt = '%s', changed = '2025-01-0%d 00:00:00'", word, round+1)
		start := time.Now()
		if _, err := run(victim.Store); err == nil {
			o.Fatal("the run has succeeded, want it killed")
		}

		if delayed.Load() == nil {
			o.Fatal("the run has ended without a batch on its way")
		}

		for took, i := time.Since(start), 0; i < 4; i++ {
			_, _ = run(func(p *os.Process) { time.AfterFunc(rand.N(2*took), func() { _ = p.Kill() }) })
		}

		if output, err := run(func(*os.Process) {}); err != nil {
			o.Fatalf("the last run: %v\n%s", err, output)
		}

		o.assertEventsPerLicence(rows, round+1)
	}

	o.assertStatuses("valid valid")
}

// A barrierSource lets two connectors finish their first read together, so that both decide on the same log.
type barrierSource struct {
	connector.Source
	arrive func()
}

func (m barrierSource) Read(
	ctx context.Context,
	since time.Time,
	each func(*source.Row) error,
) (source.ReadResult, error) {
	defer m.arrive()
	return m.Source.Read(ctx, since, each)
}

func testConcurrentConnectors(o *office) {
	db := must(source.NewDatabase(o.database))
	defer db.Close()

	o.cfg.DailyChangeLimit = 100
	stateDirs := map[string]string{"one": o.TempDir(), "two": o.TempDir()}
	for name, dir := range stateDirs {
		o.cfg.StateDir = dir
		o.cfg.SourceName = name
		o.confirmAdditionalSource()
		o.assertPassSends(0)
	}

	o.updateStatus("暂扣", "n < 30")

	var read, ended sync.WaitGroup
	read.Add(2)
	for name, dir := range stateDirs {
		o.cfg.StateDir = dir
		o.cfg.SourceName = name
		o.cfg.Source = barrierSource{db, sync.OnceFunc(func() {
			read.Done()
			read.Wait()
		})}

		c, closeConnector := o.openConnector()
		ended.Go(func() {
			defer closeConnector()
			if _, err := c.RunPass(o.Context()); err != nil {
				o.Error(err)
			}
		})
	}

	ended.Wait()
	o.assertEventsPerLicence(30, 1)
}

// testSecondOfficer starts with a person's token, which a connector cannot use.
func testSecondOfficer(o *office) {
	o.cfg.Token = o.Token
	o.updateStatus("吊销", "n < 2")
	o.updateStatus("暂扣", "n BETWEEN 2 AND 6") // above the daily allowance
	if _, err := o.runPass(); err == nil || !strings.Contains(err.Error(), "a program's access token") {
		o.Fatalf("RunPass() = %v, want an error that asks for a program's token", err)
	}

	if !o.fetchProfile().Overdue {
		o.Error("the connector has sent a heartbeat although its changes were refused")
	}

	o.cfg.Token = o.machineTokens[o.Code]
	o.assertPassSends(7)
	o.assertStatuses("revoked revoked suspended")
	if o.fetchProfile().Overdue {
		o.Error("the connector has sent no heartbeat")
	}
}

// writeQuery returns the path of a new file with a query.
func (o *office) writeQuery(query string) string {
	path := filepath.Join(o.TempDir(), "licences.sql")
	must(0, os.WriteFile(path, []byte(query), 0o600))
	return path
}
