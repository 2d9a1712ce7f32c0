//go:build integration

package connector_test

import (
	"bytes"
	"context"
	"encoding/csv"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	licenceType                = "11100000MB03271699001"
	province    trust.Province = "310000"
)

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

// A world is one node, whose authorities have a heartbeat interval, except for the first. Each test
// takes another authority of its own.
type world struct {
	*nodetest.Federation
	node  *client.Client
	taken atomic.Int32
}

func newWorld(t *testing.T, rate config.Rate, approvalAbove uint32) *world {
	plan := nodetest.ClusterPlan{
		Province:      province,
		HasSubjectKey: true,
		Configure:     func(cfg *config.Config) { cfg.API.Rate = rate },
	}
	for i := range 32 {
		plan.Authorities = append(plan.Authorities, trusttest.AuthorityConfig{
			ID:       fmt.Sprint("office-", i),
			Types:    []string{licenceType},
			Operated: true,
		})
	}

	f := must(nodetest.New(nodetest.Plan{UseSockets: true, Dir: t.TempDir(), Clusters: []nodetest.ClusterPlan{plan}}))
	t.Cleanup(func() { must(0, f.Close()) })
	must(0, f.Start())
	must(client.RetryWhileBusy(t.Context(), func() (int, error) { return 0, f.PublishNational(t.Context()) }))
	l := f.Provinces[province].DraftList()
	l.ApprovalAbove = approvalAbove
	for i := range l.Anchors {
		if len(l.Anchors[i].CredentialTypes) > 0 && l.Anchors[i].ID != "office-0" {
			l.Anchors[i].StatusCoverage.Interval = 3600
			l.Anchors[i].Formats = append(l.Anchors[i].Formats, pdf.Format)
		}
	}

	must(client.RetryWhileBusy(t.Context(), func() (int, error) { return 0, f.Publish(t.Context(), l) }))
	return &world{Federation: f, node: f.Nodes()[0].Client}
}

// An office is an authority with a table, and the settings of its connector.
type office struct {
	*testing.T
	*world
	*trusttest.Authority
	db       *servers.Database
	table    string
	database source.DatabaseConfig
	cfg      connector.Config
	log      bytes.Buffer
}

var tables atomic.Int32

// unknownTime is when the first rows were written.
const unknownTime = "'2024-01-01 08:00:00'"

// office creates a table with the licences 0 to n-1, which are valid.
func (w *world) office(t *testing.T, db *servers.Database, n int) *office {
	i := w.taken.Add(1)
	o := &office{
		T:         t,
		world:     w,
		Authority: w.Provinces[province].Authorities[i],
		db:        db,
		table:     fmt.Sprint("licences", tables.Add(1)),
	}
	o.database = source.DatabaseConfig{
		Address: db.Address,
		Query:   "SELECT id AS 证照标识, zt AS status, changed FROM " + o.table + "; ",
	}
	o.cfg = connector.Config{
		Client:       w.node,
		Token:        o.Token,
		StateDir:     t.TempDir(),
		Log:          slog.New(slog.NewTextHandler(&o.log, nil)),
		StatusByWord: map[string]statuslog.Status{},
	}
	kind := "timestamp(6)"
	if o.mySQL() {
		kind = "datetime(6)"
	}

	o.sql("CREATE TABLE $T (n int, id varchar(200), zt varchar(20), changed %s); CREATE INDEX i$T ON $T (id)", kind)
	o.insert(0, n)
	t.Cleanup(func() {
		text := o.log.String()
		if strings.Contains(text, identifier.RootOID) || strings.Contains(text, servers.DatabasePassword) {
			t.Errorf("the log has an identifier or the password:\n%s", text)
		}
	})

	return o
}

// fileOffice returns an authority without a database. Its tests set cfg.Source.
func (w *world) fileOffice(t *testing.T) *office {
	o := &office{T: t, world: w, Authority: w.Provinces[province].Authorities[w.taken.Add(1)], table: t.Name()}
	o.database.Address = "postgres://localhost/unused"
	o.cfg = connector.Config{
		Client:   w.node,
		Token:    o.Token,
		StateDir: t.TempDir(),
		Log:      slog.New(slog.NewTextHandler(&o.log, nil)),
	}
	return o
}

func (o *office) mySQL() bool { return strings.HasPrefix(o.db.Address, "mysql") }

func (o *office) id(n int) string {
	return must(identifier.NewLicence(licenceType, o.Code, fmt.Sprint(n), 1)).Text()
}

func (o *office) sql(format string, args ...any) {
	o.Helper()
	if err := o.db.Exec(o.Context(), strings.ReplaceAll(fmt.Sprintf(format, args...), "$T", o.table)); err != nil {
		o.Fatal(err)
	}
}

func (o *office) insert(from, to int) {
	var values []string
	for n := from; n < to; n++ {
		values = append(values, fmt.Sprintf("(%d, '%s', '正常', %s)", n, o.id(n), unknownTime))
	}

	for chunk := range slices.Chunk(values, 5000) {
		o.sql("INSERT INTO $T VALUES %s", strings.Join(chunk, ","))
	}
}

func (o *office) set(word, where string) {
	o.sql("UPDATE $T SET zt = '%s', changed = CURRENT_TIMESTAMP(6) WHERE %s", word, where)
}

// open returns a connector and the function that closes it.
func (o *office) open() (*connector.Connector, func()) {
	cfg := o.cfg
	db := must(source.NewDatabase(o.database))
	if cfg.Source == nil {
		cfg.Source = db
	}

	c := must(connector.Open(cfg))
	return c, func() {
		must(0, c.Close())
		db.Close()
	}
}

func (o *office) try() (connector.PassOutcome, error) {
	c, done := o.open()
	defer done()
	return c.RunPass(o.Context())
}

// once is `hutong issuer sync --once`. It checks the number of events that it sends, and whether it
// holds a change.
func (o *office) once(sent int, held bool) connector.PassOutcome {
	o.Helper()
	out, err := o.try()
	if err != nil || out.Sent != sent || (out.Hold != nil) != held {
		o.Fatalf("RunPass() = %+v with the hold %+v, %v, want %d sent and held = %v", out, out.Hold, err, sent, held)
	}

	return out
}

// loseState gives the connector a new state directory. It retires the source, so that the next
// load needs no confirmation as a replacement.
func (o *office) loseState() {
	o.cfg.StateDir = o.TempDir()
	profile := o.profile()
	request := profile.NewHeartbeat(statuslog.DefaultSource, time.Now())
	request.Action = statuslog.RetireSource
	must(client.RetryWhileBusy(o.Context(), func() (api.AuthorityProfile, error) {
		return o.cfg.PushHeartbeat(o.Context(), request)
	}))
}

// until makes passes until a condition holds.
func (o *office) until(
	c *connector.Connector,
	what string,
	done func(connector.PassOutcome) bool,
) (out connector.PassOutcome) {
	o.Helper()
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	err := nodetest.WaitUntil(ctx, what, func() (_ bool, err error) {
		out, err = c.RunPass(ctx)
		return err == nil && done(out), err
	})
	if err != nil {
		o.Fatal(err)
	}

	return out
}

// want checks what the node says about the licences from 0 on.
func (o *office) want(statuses string) {
	o.Helper()
	for n, want := range strings.Fields(statuses) {
		if got := o.status(o.id(n)); got != want {
			o.Errorf("licence %d is %s, want %s", n, got, want)
		}
	}
}

func (o *office) status(id string) string {
	out := must(client.RetryWhileBusy(o.Context(), func() (api.CredentialStatus, error) {
		return o.node.LookupStatus(o.Context(), o.Token, api.StatusRequest{Province: province, Identifier: id})
	}))
	if len(out.Statuses) == 0 {
		return "-"
	}

	return out.Statuses[0].Status.String()
}

// wantReport checks the problems in the report.
func (o *office) wantReport(problems ...string) {
	o.Helper()
	path := filepath.Join(o.cfg.StateDir, connector.ReportFile)
	var got []string
	for _, line := range strings.Split(strings.TrimSpace(string(must(os.ReadFile(path)))), "\n")[1:] {
		got = append(got, must(csv.NewReader(strings.NewReader(line)).Read())[2])
	}

	slices.Sort(got)
	if !slices.Equal(slices.Compact(got), problems) || must(os.Stat(path)).Mode().Perm() != 0o600 {
		o.Errorf("the report has %v, want %v in a private file", got, problems)
	}
}

func (o *office) profile() api.AuthorityProfile {
	return must(client.RetryWhileBusy(o.Context(), func() (api.AuthorityProfile, error) {
		return o.node.AuthorityProfile(o.Context(), o.Token)
	}))
}

// events returns the number of the authority's events about each subject.
func (o *office) events() map[trust.Subject]int {
	all := map[trust.Subject]int{}
	for page := (api.AuthorityBatchPage{More: true}); page.More; {
		page = must(client.RetryWhileBusy(o.Context(), func() (api.AuthorityBatchPage, error) {
			return o.node.AuthorityBatches(o.Context(), o.Token, page.Next)
		}))

		for _, b := range page.Batches {
			for _, e := range must(b.Entries()) {
				all[e.Subject]++
			}
		}
	}

	return all
}

// state is an officer's statement in the console.
func (o *office) state(n int, status string) {
	must(o.node.PushEvents(o.Context(), o.Token, api.Events{
		Authority: o.Code,
		Events:    []api.Event{{Identifier: o.id(n), Status: status}},
	}))
}
