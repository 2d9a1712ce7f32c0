//go:build integration

package connector_test

import (
	"context"
	"encoding/csv"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/status/statement"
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
	node               *client.Client
	machineTokens      map[string]string // by authority; its own Token is an officer's
	usedAuthorityCount atomic.Int32
}

// noSecondOfficer is the value of approvalAbove with which no change needs an approval.
const noSecondOfficer = 0

func startWorld(t testing.TB, rate config.Rate, approvalAbove uint32) *world {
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
	must(0, f.PublishNational(t.Context()))
	l := f.Provinces[province].DraftList()
	l.ApprovalAbove = approvalAbove
	for i := range l.Anchors {
		if len(l.Anchors[i].CredentialTypes) > 0 && l.Anchors[i].ID != "office-0" {
			l.Anchors[i].StatusCoverage.Interval = 3600
			l.Anchors[i].StatusCoverage.PositiveSince = l.Issued
			l.Anchors[i].Formats = append(l.Anchors[i].Formats, pdf.Format)
		}
	}

	must(0, f.Publish(t.Context(), l))
	w := &world{Federation: f, node: f.Nodes()[0].Client}
	w.addMachineTokens(t.Context())
	return w
}

// addMachineTokens gives each authority the token of a program, as in its profile.
func (w *world) addMachineTokens(ctx context.Context) {
	var principals []access.Principal
	for _, a := range w.Provinces[province].Authorities {
		principals = append(principals, access.Principal{Name: "program-" + a.ID, Authority: a.Code, Machine: true})
	}

	w.machineTokens = map[string]string{}
	must(0, access.AddPrincipals(w.Nodes()[0].Settings.DraftFile, principals,
		func(p access.Principal, token string) error {
			w.machineTokens[p.Authority] = token
			return nil
		}))

	must(0, w.Nodes()[0].PublishSettings())
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	must(0, nodetest.WaitFor(ctx, "the node knows the tokens", func() (bool, error) {
		_, err := w.node.AuthorityProfile(ctx, w.machineTokens[principals[0].Authority])
		return err == nil, nil
	}))
}

// An office is an authority with a table, and the settings of its connector.
type office struct {
	testing.TB
	*world
	*trusttest.Authority
	db       *servers.Database
	table    string
	database source.DatabaseConfig
	cfg      connector.Config
	log      logBuffer
}

// A logBuffer collects a log that a background comparison writes to as well.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.text.Write(line)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.text.String()
}

var tableCount atomic.Int32

// initialChangeTime is when the first rows were written.
const initialChangeTime = "'2024-01-01 08:00:00'"

// newDatabaseOffice creates a table with the licences 0 to n-1, which are valid.
func (w *world) newDatabaseOffice(t testing.TB, db *servers.Database, n int) *office {
	i := w.usedAuthorityCount.Add(1)
	o := &office{
		TB:        t,
		world:     w,
		Authority: w.Provinces[province].Authorities[i],
		db:        db,
		table:     fmt.Sprint("licences", tableCount.Add(1)),
	}
	o.database = source.DatabaseConfig{
		Address: db.Address,
		Query:   "SELECT id AS 证照标识, zt AS status, changed FROM " + o.table + "; ",
	}
	o.cfg = connector.Config{
		Client:       w.node,
		Token:        w.machineTokens[o.Code],
		StateDir:     t.TempDir(),
		Log:          slog.New(slog.NewTextHandler(&o.log, nil)),
		StatusByWord: map[string]statuslog.Status{},
	}
	kind := "timestamp(6)"
	if o.isMySQL() {
		kind = "datetime(6)"
	}

	o.execSQL("CREATE TABLE $T (n int, id varchar(200), zt varchar(20), changed %s); CREATE INDEX i$T ON $T (id)", kind)
	o.insertValidRows(0, n)
	t.Cleanup(func() {
		text := o.log.String()
		if strings.Contains(text, identifier.RootOID) || strings.Contains(text, servers.DatabasePassword) {
			t.Errorf("the log has an identifier or the password:\n%s", text)
		}
	})

	return o
}

// newFileOffice returns an authority without a database. Its tests set cfg.Source.
func (w *world) newFileOffice(t *testing.T) *office {
	o := &office{
		TB:        t,
		world:     w,
		Authority: w.Provinces[province].Authorities[w.usedAuthorityCount.Add(1)],
		table:     t.Name(),
	}
	o.database.Address = "postgres://localhost/unused"
	o.cfg = connector.Config{
		Client:   w.node,
		Token:    w.machineTokens[o.Code],
		StateDir: t.TempDir(),
		Log:      slog.New(slog.NewTextHandler(&o.log, nil)),
	}
	return o
}

func (o *office) isMySQL() bool { return strings.HasPrefix(o.db.Address, "mysql") }

func (o *office) isDerby() bool { return strings.HasPrefix(o.db.Address, "jdbc:derby:") }

func (o *office) licenceID(n int) string {
	return must(identifier.NewLicence(licenceType, o.Code, fmt.Sprint(n), 1)).Text()
}

func (o *office) execSQL(format string, args ...any) {
	o.Helper()
	statements := strings.ReplaceAll(fmt.Sprintf(format, args...), "$T", o.table)
	if o.isDerby() { // its timestamps have a fixed precision
		statements = strings.ReplaceAll(statements, "(6)", "")
	}

	if err := o.db.Exec(o.Context(), statements); err != nil {
		o.Fatal(err)
	}
}

func (o *office) insertValidRows(from, to int) {
	var values []string
	for n := from; n < to; n++ {
		values = append(values, fmt.Sprintf("(%d, '%s', '正常', %s)", n, o.licenceID(n), initialChangeTime))
	}

	chunkSize := 5000
	if o.isDerby() { // it compiles the list of values recursively
		chunkSize = 100
	}

	for chunk := range slices.Chunk(values, chunkSize) {
		o.execSQL("INSERT INTO $T VALUES %s", strings.Join(chunk, ","))
	}
}

func (o *office) updateStatus(word, where string) {
	o.execSQL("UPDATE $T SET zt = '%s', changed = CURRENT_TIMESTAMP(6) WHERE %s", word, where)
}

// openConnector returns a connector and the function that closes it.
func (o *office) openConnector() (*connector.Connector, func()) {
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

func (o *office) runPass() (connector.PassOutcome, error) {
	c, done := o.openConnector()
	defer done()
	return c.RunPass(o.Context())
}

// assertPassSends runs one pass, which must send eventCount events and hold nothing. Listings
// without a date do not count here or in the functions below.
func (o *office) assertPassSends(eventCount int) connector.PassOutcome {
	o.Helper()
	return o.assertPass(eventCount, false)
}

// assertPassHoldsAndSends runs one pass, which must send eventCount events and end with a hold.
func (o *office) assertPassHoldsAndSends(eventCount int) connector.PassOutcome {
	o.Helper()
	return o.assertPass(eventCount, true)
}

// assertPass runs one pass, like `hutong issuer sync --once`, and checks its outcome.
func (o *office) assertPass(sent int, held bool) connector.PassOutcome {
	o.Helper()
	listingsBefore := o.countListings()
	out, err := o.runPass()
	if err != nil {
		o.Fatalf("RunPass() = %v", err)
	}

	if got := out.Sent - (o.countListings() - listingsBefore); got != sent {
		o.Fatalf("RunPass() sent %d events, want %d; the hold is %+v", got, sent, out.Hold)
	}

	if (out.Hold != nil) != held {
		o.Fatalf("hold after RunPass() = %+v, want a hold: %t", out.Hold, held)
	}

	return out
}

// loseState gives the connector a new state directory. It retires the source, so that the next
// load needs no confirmation as a replacement.
func (o *office) loseState() {
	o.cfg.StateDir = o.TempDir()
	profile := o.fetchProfile()
	request := profile.NewHeartbeat(statuslog.DefaultSource, time.Now())
	request.Action = statuslog.RetireSource
	must(client.RetryWhileBusy(o.Context(), func() (api.AuthorityProfile, error) {
		return o.cfg.PushHeartbeat(o.Context(), request)
	}))
}

// runPassesUntil makes passes until a condition holds.
func (o *office) runPassesUntil(
	c *connector.Connector,
	what string,
	done func(connector.PassOutcome) bool,
) (out connector.PassOutcome) {
	o.Helper()
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	err := nodetest.WaitFor(ctx, what, func() (_ bool, err error) {
		out, err = c.RunPass(ctx)
		return err == nil && done(out), err
	})
	if err != nil {
		o.Fatal(err)
	}

	return out
}

// assertStatuses checks what the node says about the licences from 0 on. "-" stands for a licence
// that is only listed.
func (o *office) assertStatuses(statuses string) {
	o.Helper()
	for n, want := range strings.Fields(statuses) {
		if got := o.lookUpStatus(o.licenceID(n)); got != want {
			o.Errorf("licence %d is %s, want %s", n, got, want)
		}
	}
}

func (o *office) lookUpStatus(id string) string {
	out := must(client.RetryWhileBusy(o.Context(), func() (api.CredentialStatus, error) {
		return o.node.LookupStatus(o.Context(), o.Token, api.StatusRequest{Province: province, Identifier: id})
	}))
	if len(out.Statuses) == 0 {
		return "unlisted"
	}

	if out.Statuses[0].Status == statuslog.StatusValid && out.Statuses[0].Since == statuslog.MinEffectiveTime {
		return "-"
	}

	return out.Statuses[0].Status.String()
}

// assertReportedProblems checks the problems in the report.
func (o *office) assertReportedProblems(problems ...string) {
	o.Helper()
	path := filepath.Join(o.cfg.StateDir, connector.ReportFile)
	var got []string
	for _, line := range strings.Split(strings.TrimSpace(string(must(os.ReadFile(path)))), "\n")[1:] {
		got = append(got, must(csv.NewReader(strings.NewReader(line)).Read())[2])
	}

	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, problems) {
		o.Errorf("problems in the report = %v, want %v", got, problems)
	}

	if mode := must(os.Stat(path)).Mode().Perm(); mode != 0o600 {
		o.Errorf("mode of the report = %o, want 600", mode)
	}
}

func (o *office) fetchProfile() api.AuthorityProfile {
	return must(client.RetryWhileBusy(o.Context(), func() (api.AuthorityProfile, error) {
		return o.node.AuthorityProfile(o.Context(), o.Token)
	}))
}

// forEachEvent calls visit with each of the authority's events.
func (o *office) forEachEvent(visit func(*statuslog.Event)) {
	for page := (api.AuthorityBatchPage{More: true}); page.More; {
		page = must(client.RetryWhileBusy(o.Context(), func() (api.AuthorityBatchPage, error) {
			return o.node.AuthorityBatches(o.Context(), o.Token, page.Next)
		}))

		for _, b := range page.Batches {
			for _, e := range must(b.Entries()) {
				visit(&e.Event)
			}
		}
	}
}

func isUndatedListing(e *statuslog.Event) bool { return statement.IsListing(e) && e.Expires.IsZero() }

func (o *office) countListings() (count int) {
	o.forEachEvent(func(e *statuslog.Event) {
		if isUndatedListing(e) {
			count++
		}
	})

	return count
}

// countEventsBySubject returns the number of the authority's events about each subject, apart from listings.
func (o *office) countEventsBySubject() map[trust.Subject]int {
	all := map[trust.Subject]int{}
	o.forEachEvent(func(e *statuslog.Event) {
		if !isUndatedListing(e) {
			all[e.Subject]++
		}
	})

	return all
}

// stateAsOfficer records a status, as an officer would in the console.
func (o *office) stateAsOfficer(n int, status string) {
	must(o.node.PushEvents(o.Context(), o.Token, api.Events{
		Authority: o.Code,
		Events:    []api.Event{{Identifier: o.licenceID(n), Status: status}},
	}))
}

// waitForNextSecond makes what follows later than the log's last event, whose time has whole seconds.
func waitForNextSecond() { time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) }
