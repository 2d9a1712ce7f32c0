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
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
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

// decide has a second officer approve or reject the only open proposal, and reports whether the node
// accepted that.
func (o *office) decide(decision string) bool {
	o.Helper()
	if o.approverToken == "" {
		o.approverToken = o.secondOfficer()
	}

	var open []string
	for _, p := range must(o.node.Proposals(o.Context(), o.Token)) {
		if p.Stage == "pending" {
			open = append(open, p.ID.String())
		}
	}

	if len(open) != 1 {
		o.Fatalf("%d proposals are open, want 1", len(open))
	}

	r := must(http.NewRequest(http.MethodPost, o.node.BaseURL()+"/v1/status-proposals/"+open[0]+"/"+decision, nil))
	r.Header.Set("Authorization", "Bearer "+o.approverToken)
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	var statusCode int
	must(0, nodetest.WaitUntil(ctx, "the node knows the officer's token", func() (bool, error) {
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			return false, err
		}

		statusCode = resp.StatusCode
		return statusCode != http.StatusUnauthorized, resp.Body.Close()
	}))

	return statusCode == http.StatusOK
}

func secondOfficer(o *office) {
	o.set("吊销", "n < 2")
	o.set("暂扣", "n = 2")
	o.once(3, false)
	o.want("other other suspended")
	o.loseState()
	if out := o.once(0, false); out.Waiting != 2 || o.profile().Overdue {
		o.Fatalf("RunPass() = %+v, want 2 waiting and an issuer heartbeat", out)
	}

	o.decide("approve")
	if out := o.once(0, false); out.Waiting != 0 || o.profile().Overdue {
		o.Fatalf("RunPass() after the approval = %+v, want none waiting and an issuer heartbeat", out)
	}

	o.set("暂扣", "n BETWEEN 3 AND 6") // above the day's number
	o.once(0, false)
	o.decide("reject")
	o.once(0, false)
	o.wantReport("rejected")
	o.set("正常", "n BETWEEN 3 AND 6")
	o.once(0, false)
	o.wantReport()
	o.want("revoked revoked suspended -")
	if len(must(o.node.Proposals(o.Context(), o.Token))) != 2 {
		o.Error("a change was proposed twice")
	}
}
