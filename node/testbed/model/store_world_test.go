package model_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/node/tools/connector/compare"
	rows "github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	credentialformats "github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The size of the store in these tests.
const (
	storeAuthorityCount  = 8
	licencesPerAuthority = 7 // the last is a file without an identifier
	fileSerial           = licencesPerAuthority - 1

	storeInterval = 8 * time.Minute // the heartbeat interval
)

// A storeDocument is a sealed licence of one of the store's authorities.
type storeDocument struct {
	parsed     *credential.Credential
	identifier string // empty for a file
	digest     string // empty unless it is a file
}

// A storeCast is everything that is signed before a test of a store begins. It is immutable.
type storeCast struct {
	*cast
	licences [storeAuthorityCount][licencesPerAuthority]storeDocument
}

var (
	storeCastOnce   sync.Once
	sharedStoreCast *storeCast
)

func loadStoreCast(t *testing.T) *storeCast {
	storeCastOnce.Do(func() {
		w := trusttest.NewWorld(trusttest.Config{Time: consensustest.StartTime})
		p := w.Admit(rulesProvince)
		c := &storeCast{cast: &cast{province: p}}
		for i := range storeAuthorityCount {
			cfg := trusttest.AuthorityConfig{ID: fmt.Sprint("office-", i), Types: []string{licenceType}, Operated: true}
			c.sealLicences(t, i, p.AddAuthority(cfg))
			p.NewAnchors[i].Formats = []string{ofd.Format, pdf.Format}
			p.NewAnchors[i].Roles = []list.Role{list.RoleIssuer, list.RoleSealMaker}
			p.NewAnchors[i].StatusCoverage.Interval = uint32(storeInterval.Seconds())
			p.NewAnchors[i].StatusCoverage.PositiveSince = consensustest.StartTime
		}

		c.authority = p.Authorities[0]
		c.nationalList = w.NextNational(func(l *national.List) { l.NextUpdate = l.Issued + year })
		c.subjectKeys = keyring{must(statuslog.ReadSubjectKey(bytes.Repeat([]byte{1}, statuslog.SubjectKeySize)))}
		p.ListLifetime = year
		p.NextList(func(l *list.List) { l.SubjectKeyDigest = c.subjectKeys[0].Digest() })
		sharedStoreCast = c
	})

	return sharedStoreCast
}

func (c *storeCast) sealLicences(t *testing.T, index int, a *trusttest.Authority) {
	issuedAt := consensustest.StartTime - 60
	seal := newAuthoritySeal(a, issuedAt)
	for serial := range fileSerial {
		id := licenceIdentifier(a.Code, serial)
		files := must(ofdbuild.Document("证照标识", id).Seal(seal, a.Key, a.Certificate.Raw, issuedAt))
		parsed := must(credentialformats.ReadAs(string(must(files.Zip())), "", nil))
		c.licences[index][serial] = storeDocument{parsed: parsed, identifier: id}
	}

	signer := ofdtest.Identity{Certificate: a.Certificate, Key: a.Key}
	value := ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal, Time: issuedAt}
	file := pdftest.Seal(t, pdfbuild.New(pdfbuild.Page{Lines: []string{a.ID}}), pdftest.SignatureSpec{Value: value})
	from, to := pdftest.ContentsRange(file.Data)
	c.licences[index][fileSerial] = storeDocument{
		parsed: must(credentialformats.ReadAs(string(file.Data), "", nil)),
		digest: statement.FormatRange(sm3.Sum(file.Data[:from], file.Data[to:])),
	}
}

func licenceIdentifier(authority string, serial int) string {
	return must(identifier.NewLicence(licenceType, authority, fmt.Sprint("STORE", serial), 1)).Text()
}

// A licenceRef names a licence by the index of its authority and its serial number.
type licenceRef struct{ authority, serial int }

// A storeRow is a row of the store's table.
type storeRow struct {
	licenceRef
	column    string // the value of the column authority
	status    string // empty if the row is deleted
	changedAt time.Time
	name      string // replaces the identifier, unless it is empty
	expires   string // 长期 if it is empty
}

// A gate makes its callers wait while it is closed.
type gate chan struct{}

func (g gate) pass(ctx context.Context) {
	if g != nil {
		select {
		case <-g:
		case <-ctx.Done():
		}
	}
}

// A storeWorld is a province's store, its connector running as a service, and the province's registry. It lives
// in a synctest bubble. The database is a fake that takes a snapshot at the start of each statement.
type storeWorld struct {
	*storeCast
	t   *testing.T
	dir string

	stopConnector func() // nil while the connector is not running
	cancelService func() // does not wait
	auditor       auditor

	mu         sync.Mutex // guards the remaining fields, and serializes the requests
	registry   *directRegistry
	cfg        connector.Config
	serviceCtx context.Context
	rows       []*storeRow
	profiles   []connector.Profile
	log        bytes.Buffer

	isDatabaseDown, isNodeDown bool
	isExport                   bool // the source has no incremental reads
	hasRowLimit                bool // a read of the whole table is incomplete
	comparisonTime             time.Duration
	comparisonGate             gate
	largeBatchTime             time.Duration // how long a batch of more than a thousand events takes
	hangsOnSummaries           bool
	refusesLargeBatches        bool // as a node does that is busy
	refusedTokens              map[string]bool
	failingAuthorities         map[string]bool // their requests do not reach the node
	sendGates                  map[string]gate // by authority

	comparisonStarts []time.Time
	pollStarts       []time.Time // the argument since of each poll
	requestCounts    map[string]int
	events           map[string][]statuslog.Event // by authority
	heartbeats       map[string][]statuslog.Heartbeat
	onHeartbeat      func(statuslog.Heartbeat) // called with mu held
	onCompared       func()                    // called with mu held, between storing a memo and its result
	outcome          connector.PassOutcome
	passErr, runErr  error
}

// inStore runs a test in a world whose licences all have valid rows, and whose connector has not started.
func inStore(t *testing.T, test func(*storeWorld)) {
	c := loadStoreCast(t)
	dir := newMemoryDir(t)
	defer os.RemoveAll(dir)

	synctest.Test(t, func(t *testing.T) {
		w := &storeWorld{
			storeCast:          c,
			t:                  t,
			dir:                dir,
			registry:           openDirectRegistry(c.cast),
			comparisonTime:     2 * time.Second,
			refusedTokens:      map[string]bool{},
			failingAuthorities: map[string]bool{},
			sendGates:          map[string]gate{},
			requestCounts:      map[string]int{},
			events:             map[string][]statuslog.Event{},
			heartbeats:         map[string][]statuslog.Heartbeat{},
		}
		for a := range storeAuthorityCount {
			w.profiles = append(w.profiles, connector.Profile{Name: fmt.Sprint(a, ".profile"), Token: w.token(a)})
			w.addRows(a, 0, licencesPerAuthority)
		}

		defer w.registry.close()
		defer w.stop()

		test(w)
		if _, err := w.auditor.take(); err != nil {
			t.Error(err)
		}
	})
}

func (w *storeWorld) code(authority int) string { return w.province.Authorities[authority].Code }

func (w *storeWorld) token(authority int) string { return w.code(authority) + "." + connectorToken }

// change calls f once the connector is waiting, with mu held.
func (w *storeWorld) change(f func()) {
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()

	f()
}

// addRows adds valid rows with the serial numbers from first up to end. They were last changed a month ago.
func (w *storeWorld) addRows(authority, first, end int) {
	for serial := first; serial < end; serial++ {
		w.rows = append(w.rows, &storeRow{
			licenceRef: licenceRef{authority, serial},
			column:     w.code(authority),
			status:     "valid",
			changedAt:  time.Now().AddDate(0, -1, -authority),
		})
	}
}

func (w *storeWorld) row(ref licenceRef) *storeRow {
	return w.rows[slices.IndexFunc(w.rows, func(r *storeRow) bool { return r.licenceRef == ref })]
}

// setStatus changes rows of an authority, including their time of change.
func (w *storeWorld) setStatus(status string, authority int, serials ...int) {
	w.change(func() {
		for _, serial := range serials {
			r := w.row(licenceRef{authority, serial})
			r.status = status
			r.changedAt = time.Now()
		}
	})
}

// Read implements connector.Source.
func (w *storeWorld) Read(ctx context.Context, since time.Time, visit func(*rows.Row) error) (rows.ReadResult, error) {
	w.mu.Lock()
	result := rows.ReadResult{AsOf: time.Now(), SupportsIncremental: !w.isExport}
	isDown := w.isDatabaseDown
	isIncomplete := w.hasRowLimit && since.IsZero()
	duration := 20 * time.Millisecond
	var statementGate gate
	if since.IsZero() {
		duration = w.comparisonTime
		statementGate = w.comparisonGate
		w.comparisonStarts = append(w.comparisonStarts, result.AsOf)
	} else {
		w.pollStarts = append(w.pollStarts, since)
	}

	var snapshot []*rows.Row
	for _, r := range w.rows {
		if r.status != "" && !r.changedAt.Before(since) {
			snapshot = append(snapshot, w.toSourceRow(r))
		}
	}

	w.mu.Unlock()
	if isDown {
		return result, errors.New("the database is down")
	}

	if isIncomplete {
		return result, rows.ErrIncomplete
	}

	statementGate.pass(ctx)
	select {
	case <-time.After(duration):
	case <-ctx.Done():
		return result, ctx.Err()
	}

	for _, row := range snapshot {
		if err := visit(row); err != nil {
			return result, err
		}
	}

	return result, nil
}

func (w *storeWorld) toSourceRow(r *storeRow) *rows.Row {
	row := &rows.Row{HasChangedColumn: true, HasAuthorityColumn: true, SpellingChecksum: 1}
	row.Fields[rows.ColumnAuthority] = r.column
	row.Fields[rows.ColumnStatus] = r.status
	row.Fields[rows.ColumnExpires] = cmp.Or(r.expires, "长期")
	row.Fields[rows.ColumnChangedAt] = r.changedAt.UTC().Format("2006-01-02T15:04:05.000Z")
	if r.serial == fileSerial {
		row.Fields[rows.ColumnDigest] = w.licences[r.authority][r.serial].digest
		row.Fields[rows.ColumnLicenceKey] = fmt.Sprint("key ", r.authority)
	} else {
		row.Fields[rows.ColumnIdentifier] = cmp.Or(r.name, licenceIdentifier(w.code(r.authority), r.serial))
	}

	return row
}

// RoundTrip passes a request to the registry after a delay, unless a fault is in force.
func (w *storeWorld) RoundTrip(request *http.Request) (*http.Response, error) {
	token := strings.TrimPrefix(request.Header.Get("Authorization"), "Bearer ")
	authority, _, _ := strings.Cut(token, ".")
	w.mu.Lock()
	sendGate := w.sendGates[authority]
	serviceCtx := w.serviceCtx
	largeBatchTime := w.largeBatchTime
	isRefused := w.refusesLargeBatches
	hangsOnSummaries := w.hangsOnSummaries
	w.mu.Unlock()
	if request.URL.Path == summariesPath && hangsOnSummaries {
		<-request.Context().Done()
	}

	if request.URL.Path == "/v1/status-batches" {
		sendGate.pass(serviceCtx) // the timeout of a request would end the wait too early
	}

	if isLargeBatch := request.ContentLength > 100_000; isLargeBatch && isRefused {
		response := httptest.NewRecorder()
		response.WriteHeader(http.StatusServiceUnavailable)
		return response.Result(), nil
	} else if isLargeBatch {
		time.Sleep(largeBatchTime)
	}

	time.Sleep(5 * time.Millisecond)
	w.mu.Lock()
	defer w.mu.Unlock()

	w.requestCounts[request.URL.Path]++
	w.requestCounts[authority]++
	if w.isNodeDown || w.failingAuthorities[authority] || request.Context().Err() != nil {
		return nil, errors.New("the node is unreachable")
	}

	if w.refusedTokens[token] {
		request = request.Clone(request.Context())
		request.Header.Set("Authorization", "Bearer "+refusedToken)
	}

	response, err := w.registry.RoundTrip(request)
	w.recordWrites(authority)
	return response, err
}

func (w *storeWorld) recordWrites(authority string) {
	for _, write := range w.registry.takeAccepted() {
		switch write := write.(type) {
		case loggedBatch:
			w.events[authority] = append(w.events[authority], write.events...)
		case statuslog.Heartbeat:
			if write.Action != "" {
				continue
			}

			w.heartbeats[authority] = append(w.heartbeats[authority], write)
			if w.onHeartbeat != nil {
				w.onHeartbeat(write)
			}
		}
	}
}

// Write receives the connector's log.
func (w *storeWorld) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.log.Write(line)
}

func (w *storeWorld) newClient() *client.Client {
	return must(client.New("http://node", client.Config{HTTP: &http.Client{Transport: w}}))
}

// openConnector opens a connector with the settings in w.cfg.
func (w *storeWorld) openConnector() *connector.Connector {
	cfg := w.cfg
	cfg.Client = w.newClient()
	cfg.Source = w
	cfg.StateDir = w.dir
	cfg.Log = slog.New(slog.NewTextHandler(w, nil))
	cfg.Profiles = func() ([]connector.Profile, error) {
		w.mu.Lock()
		defer w.mu.Unlock()

		if len(w.profiles) == 0 {
			return nil, errors.New("the folder has no profiles")
		}

		return slices.Clone(w.profiles), nil
	}
	cfg.OnAudit = func(audit compare.Audit) {
		w.auditor.add(audit)
		w.mu.Lock()
		defer w.mu.Unlock()

		if w.onCompared != nil {
			w.onCompared()
		}
	}
	cfg.OnOutcome = func(outcome connector.PassOutcome, err error) {
		w.mu.Lock()
		defer w.mu.Unlock()

		w.outcome = outcome
		w.passErr = err
	}

	return must(connector.Open(cfg))
}

// runOnce makes one pass, like `hutong issuer sync --once`.
func (w *storeWorld) runOnce() {
	c := w.openConnector()
	w.outcome, w.passErr = c.RunPass(w.t.Context())
	check(c.Close())
}

// start starts the connector as a service.
func (w *storeWorld) start() {
	c := w.openConnector()
	ctx, cancel := context.WithCancel(w.t.Context())
	w.serviceCtx = ctx
	w.cancelService = cancel

	var service sync.WaitGroup
	service.Go(func() {
		err := c.Run(ctx)
		w.mu.Lock()
		defer w.mu.Unlock()

		w.runErr = err
	})

	w.stopConnector = func() {
		cancel()
		service.Wait()
		check(c.Close())
	}
}

// startAndLoad starts the service, and waits for its first comparison.
func (w *storeWorld) startAndLoad() {
	w.start()
	w.sleep(10 * time.Second)
}

func (w *storeWorld) stop() {
	if w.stopConnector != nil {
		w.stopConnector()
		w.stopConnector = nil
	}
}

// sleep lets time pass. The province goes on signing heads.
func (w *storeWorld) sleep(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(min(time.Until(end), 5*time.Second))
		w.change(w.registry.signHeadIfDue)
	}
}

// waitForComparison sleeps until the next comparison has begun its statement, and returns that time.
func (w *storeWorld) waitForComparison() (startedAt time.Time) {
	w.t.Helper()
	count := w.comparisonCount()
	for deadline := time.Now().Add(storeInterval); w.comparisonCount() == count; w.sleep(time.Second / 2) {
		if time.Now().After(deadline) {
			w.t.Fatal("no comparison has started within the heartbeat interval")
		}
	}

	w.change(func() { startedAt = w.comparisonStarts[count] })
	return startedAt
}

func (w *storeWorld) comparisonCount() (count int) {
	w.change(func() { count = len(w.comparisonStarts) })
	return count
}

// judge must be called with mu held.
func (w *storeWorld) judge(ref licenceRef) *verdict.Verdict {
	tx := w.registry.ReadTx()
	defer tx.Close()

	input := verdict.Input{Now: now(), SubjectKeys: w.subjectKeys, Budget: budget.New(verdict.MaxWork, nil)}
	return verdict.Judge(tx.View, tx, w.licences[ref.authority][ref.serial].parsed, input)
}

// assertResult checks the verdicts on licences of an authority.
func (w *storeWorld) assertResult(want string, authority int, serials ...int) {
	w.t.Helper()
	for _, serial := range serials {
		var v *verdict.Verdict
		w.change(func() { v = w.judge(licenceRef{authority, serial}) })
		if string(v.Result) != want {
			w.t.Fatalf("the verdict on licence %d of authority %d is %s, want %s; the connector's log:\n%s",
				serial, authority, describeVerdict(v), want, w.logText())
		}
	}
}

func (w *storeWorld) logText() (text string) {
	w.change(func() { text = w.log.String() })
	return text
}

// countListings returns how many of an authority's licences are listed, and how many listings were repeated. It
// must be called with mu held.
func (w *storeWorld) countListings(authority int) (listed, repeated int) {
	isListed := map[trust.Subject]bool{}
	for _, e := range w.events[w.code(authority)] {
		if !statement.IsListing(&e) {
			continue
		}

		if isListed[e.Subject] {
			repeated++
		}

		isListed[e.Subject] = true
	}

	return len(isListed), repeated
}

// authorityOutcome returns what the last pass says about an authority.
func (w *storeWorld) authorityOutcome(authority int) (found connector.AuthorityOutcome) {
	w.change(func() {
		for _, a := range w.outcome.Store.Authorities {
			if a.Authority == w.code(authority) {
				found = a
			}
		}
	})

	return found
}

func (w *storeWorld) assertState(want connector.AuthorityState, authorities ...int) {
	w.t.Helper()
	for _, authority := range authorities {
		if got := w.authorityOutcome(authority); got.State != want {
			w.t.Fatalf("authority %d is %+v, want %s; the connector's log:\n%s", authority, got, want, w.logText())
		}
	}
}

// confirm confirms the hold of an authority, if there is one.
func (w *storeWorld) confirm(authority int) {
	dir := connector.AuthorityDir(w.dir, w.code(authority))
	if code := connector.UnconfirmedCode(dir); code != "" {
		check(connector.ConfirmHold(dir, code))
	}
}

// stateAsOfficer records a status by hand.
func (w *storeWorld) stateAsOfficer(status string, authority, serial int) {
	must(w.newClient().PushEvents(w.t.Context(), w.code(authority)+"."+officerToken, api.Events{
		Authority: w.code(authority),
		Events:    []api.Event{{Identifier: w.licences[authority][serial].identifier, Status: status}},
	}))
}

// setInterval publishes a trust list with a different heartbeat interval for an authority.
func (w *storeWorld) setInterval(authority int, interval time.Duration) {
	w.change(func() {
		w.registry.changeList(func(l *list.List) {
			l.Anchors[authority].StatusCoverage.Interval = uint32(interval.Seconds())
		})
	})
}
