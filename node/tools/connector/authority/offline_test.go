package authority

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/compare"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestMain(m *testing.M) { tier.RunInMemory(m) }

const dayOne trust.Time = 1_700_000_000

var placeholderKey = rules.NewRowKey(statuslog.KindCredential, trust.Subject{1})

const licenceType = "11100000MB03271699001"

var (
	localAuthority    = trusttest.AuthorityCode("310000", 1)
	listedAuthority   = trusttest.AuthorityCode("310000", 2)
	unlistedAuthority = trusttest.AuthorityCode("310000", 3)
)

func licenceOf(issuer string) string {
	return trusttest.Must(identifier.NewLicence(licenceType, issuer, "1", 1)).Text()
}

// newInfo returns localAuthority with a heartbeat interval and made-up subject keys, the newest first.
func newInfo(keys ...byte) *remote.Authority {
	info := &remote.Authority{Shared: new(remote.Province)}
	info.Province = "310000"
	info.Authority = localAuthority
	info.Interval = 3600
	for _, k := range keys {
		key := trusttest.Must(statuslog.ReadSubjectKey(append(make([]byte, 31), k)))
		info.Shared.SubjectKeys = append(info.Shared.SubjectKeys, key)
	}

	return info
}

// An offlineAuthority has no node, and a mass-change limit of 2. It is its own signer, and appends its events
// directly to its copy of the log.
type offlineAuthority struct {
	*Authority
	remote.Signer
	t      *testing.T
	source snapshot.Source
	reader *snapshot.Reader
	logged strings.Builder
	terms  rules.View
	sent   []string // the events of the current step, except for listings without a date

	skippedRows int // in the last comparison
}

func newOffline(t *testing.T) *offlineAuthority {
	dir := t.TempDir()
	trusttest.Must(0, state.EnsureVersion(dir, state.SingleVersion))
	db := trusttest.Must(state.Open(dir))
	t.Cleanup(func() { db.Close() })

	n := &offlineAuthority{t: t}
	n.reader = &snapshot.Reader{Source: n, Zone: trust.ChinaZone, TempDir: dir, OnRead: func(int, int) {}}
	log := slog.New(slog.NewTextHandler(&n.logged, nil))
	n.Authority = trusttest.Must(Open(&Shared{
		DB:             db,
		Node:           &remote.Node{Signer: n, Log: log},
		Folders:        &report.Folders{StateDir: dir, SourceName: statuslog.DefaultSource},
		Limits:         limit.SingleTable{CustomLimit: 2},
		SourceName:     statuslog.DefaultSource,
		Zone:           trust.ChinaZone,
		NextSnapshotID: n.reader.NextID,
		IsListed:       func(_ context.Context, code string) (bool, error) { return code == listedAuthority, nil },
		CountStrays:    func() (string, int) { return "", 0 },
		Log:            log,
		FailureLog:     log,
		OnParsed:       func(int) {},
		TrackSending:   func(func() int) func() { return func() {} },
		OnAudit: func(audit compare.Audit) {
			n.skippedRows = audit.SkippedRows
			if audit.Got != audit.Want {
				t.Errorf("a comparison that skips rows finds\n%s\nwant\n%s", audit.Got, audit.Want)
			}
		},
	}, ""))
	n.Connect([]string{"token"})
	n.info = newInfo(1)
	n.startCoverage(dayOne)
	n.agenda.needsReconcile = false
	return n
}

// Read reads the source that the test has set last.
func (n *offlineAuthority) Read(
	ctx context.Context,
	since time.Time,
	visit func(*source.Row) error,
) (source.ReadResult, error) {
	return n.source.Read(ctx, since, visit)
}

func (n *offlineAuthority) startCoverage(at trust.Time) {
	n.terms.PositiveSince = at
	n.store.SetTerms(n.terms)
}

func (n *offlineAuthority) rotateSubjectKey() {
	n.info = newInfo(2, 1)
	n.terms.SubjectKeys = n.info.Shared.SubjectKeys
	n.store.SetTerms(n.terms)
}

// readShare takes a snapshot of the source.
func (n *offlineAuthority) readShare(since time.Time) snapshot.Share {
	s := n.reader.Read(n.t.Context(), since, snapshot.SingleRouter{})
	n.t.Cleanup(s.Close)
	return s.ShareOf("")
}

// readSource parses all rows of the source.
func (n *offlineAuthority) readSource() (*parse.Result, error) {
	return parse.Share(n.t.Context(), n.parseConfig(n.info), n.readShare(time.Time{}))
}

// inJob calls work on a worker for polls, and returns the kind of the worker that it has in the end.
func inJob(work func(*workers.Job)) (kind workers.Kind) {
	jobs := workers.NewPools().NewGroup()
	jobs.Start(workers.Polls, func(j *workers.Job) {
		work(j)
		kind = j.Kind()
	})

	jobs.Wait()
	return kind
}

// refreshTableCopy stores a poll of the source if that is possible and sufficient, and otherwise a comparison.
func (n *offlineAuthority) refreshTableCopy() error {
	ctx := n.t.Context()
	if n.table.canPoll() {
		if err := n.storePoll(ctx, nil, n.readShare(time.Now())); !errors.Is(err, remote.ErrLogChanged) {
			return err
		}
	}

	c := n.newComparison()
	c.Compare(ctx, n.readShare(time.Time{}), limit.Signs{})
	if c.err != nil {
		return c.err
	}

	defer c.differences.Rows.Close()

	return n.storeComparison(ctx, c)
}

func (n *offlineAuthority) Append(_ context.Context, number uint64, events []statuslog.Event) error {
	w := n.store.NewBatch()
	for i, e := range events {
		trusttest.Must(0, w.PutEntry(&statuslog.Entry{
			Ref:      statuslog.EventRef{Position: number, Index: uint32(i)},
			Number:   number,
			Recorded: trust.TimeOf(time.Now()),
			Event:    e,
		}))

		if statement.IsListing(&e) && e.Expires.IsZero() {
			continue // nearly every step has some
		}

		text := e.Status.String()
		if e.Kind != statuslog.KindCredential {
			text = e.Kind.String() + "-" + text
		}

		if !e.Expires.IsZero() && (e.Kind != statuslog.KindAffirmation || e.Expires != statuslog.NoExpiry) {
			text += "+end"
		}

		n.sent = append(n.sent, text)
	}

	n.store.Number = number
	return w.Commit(false)
}

// newExport returns a source with the columns identifier, status and extra. The rows are separated by
// spaces. Each starts with letters, one for each licence that has this row; "a2" is the second
// version of a, and "?" is not an identifier. A "+" stands for a space inside a field. Unless extra has
// the column licence, all rows have the same licence key.
func newExport(extra []string, rows string) source.File {
	addsKey := !slices.Contains(extra, "licence")
	if addsKey {
		extra = append(slices.Clip(extra), "licence")
	}

	lines := []string{strings.Join(append([]string{"identifier", "status"}, extra...), ",")}
	for text := range strings.FieldsSeq(rows) {
		fields := make([]string, 2+len(extra))
		copy(fields, strings.Split(strings.ReplaceAll(text, "+", " "), ","))
		if addsKey {
			fields[len(fields)-1] = "key"
		}

		letters, second := strings.CutSuffix(fields[0], "2")
		version := 1
		if second {
			version = 2
		}

		for _, letter := range letters {
			fields[0] = ""
			if letter != '?' {
				serial := fmt.Sprint(letter)
				fields[0] = trusttest.Must(identifier.NewLicence(licenceType, localAuthority, serial, version)).Text()
			}

			lines = append(lines, strings.Join(fields, ","))
		}
	}

	return source.File{Content: strings.NewReader(strings.Join(lines, "\n")), ExportedAt: time.Now()}
}

// rangeText returns a made-up value for the column digest.
func rangeText(n byte) string { return statement.FormatRange(trust.Digest{n}) }

// syncRows reads rows as a table. After "confirm", it first confirms the last hold. After "officer", an
// officer states the rows instead. It returns the events, and then the problems in brackets.
func (n *offlineAuthority) syncRows(extra []string, rows string) string {
	rows, confirms := strings.CutPrefix(rows, "confirm ")
	if confirms {
		trusttest.Must(0, report.Confirm(n.folder.Dir(), n.hold.Code))
	}

	if rows, isOfficer := strings.CutPrefix(rows, "officer "); isOfficer {
		return n.writeAsOfficer(newExport(extra, rows))
	}

	return n.syncFile(newExport(extra, rows))
}

// writeAsOfficer appends an event for each row directly to the log, and returns the events.
func (n *offlineAuthority) writeAsOfficer(file source.File) string {
	ctx := n.t.Context()
	n.source = file
	n.sent = nil
	in := trusttest.Must(n.readSource())
	defer in.Rows.Close()

	v := n.store.NewView()
	defer v.Close()

	now := trust.TimeOf(time.Now())
	var events []statuslog.Event
	for group, err := range in.Rows.Groups(ctx) {
		r := trusttest.Must(group, err)[0]
		if r.IsLicenceKey() && r.Status == statuslog.StatusValid {
			continue
		}

		e := statuslog.Event{
			Kind:      r.Key.Kind(),
			Subject:   r.AllSubjects()[0],
			Status:    r.Status,
			Effective: now,
			Expires:   r.ExpiresAt,
		}
		if r.AffirmsFile && r.Status == statuslog.StatusValid {
			e.Kind = statuslog.KindAffirmation
			e.Licence = &r.LicenceSubjects[0]
		}

		if !e.Expires.IsZero() && e.Expires <= now { // an event cannot expire before it takes effect
			expiryEntry := statuslog.Fold(v.History(e.Kind, e.Subject), math.MaxInt64).ExpiryEntry
			e.Effective = max(e.Expires-1, cmp.Or(expiryEntry, &statuslog.Entry{}).Effective)
			e.Expires = e.Effective + 1
		}

		events = append(events, e)
	}

	trusttest.Must(0, n.Append(ctx, n.store.Number+1, events))
	slices.Sort(n.sent)
	return strings.Join(n.sent, " ")
}

// syncFile is syncRows for any file.
func (n *offlineAuthority) syncFile(file source.File) string {
	n.source = file
	n.sent = nil
	trusttest.Must(0, n.refreshTableCopy())
	trusttest.Must(0, n.refreshConfirmedCode())
	trusttest.Must(0, n.reconcile(n.t.Context(), nil))
	for n.sender.HasBacklog() && n.canVouch() {
		trusttest.Must(n.sender.Listings(n.t.Context(), n.info, false))
	}

	slices.Sort(n.sent)
	return strings.Join(append(n.sent, n.problems()...), " ")
}

// problems returns each problem of the report once, and whether anything is held or was dropped.
func (n *offlineAuthority) problems() []string {
	found := map[string]bool{}
	text := strings.TrimSpace(string(trusttest.Must(os.ReadFile(n.folder.ReportPath()))))
	for _, line := range strings.Split(text, "\n")[1:] {
		found["["+strings.Split(line, ",")[2]+"]"] = true
	}

	if n.hold != nil {
		found["[held]"] = true
	}

	if _, err := os.Stat(filepath.Join(n.folder.Dir(), report.DroppedFile)); err == nil {
		found["[dropped]"] = true
	}

	return slices.Sorted(maps.Keys(found))
}

// syncScenarios has, under the name of each story, its steps and what they return.
type syncScenarios map[string][]struct{ rows, want string }

func (all syncScenarios) runWithColumns(t *testing.T, extraColumns ...string) {
	for name, steps := range all {
		runInFakeTime(t, name, func(t *testing.T) {
			n := newOffline(t)
			for i, s := range steps {
				time.Sleep(time.Second) // the log's times show the order of steps only in whole seconds
				if got := n.syncRows(extraColumns, s.rows); got != s.want {
					t.Fatalf("step %d (%s) = %q, want %q", i+1, s.rows, got, s.want)
				}
			}
		})
	}
}

// runInFakeTime runs a subtest in a bubble whose clock starts in 2027.
func runInFakeTime(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)))
			test(t)
		})
	})
}

// noEventsOrProblems is the result of a step that sends and reports nothing.
const noEventsOrProblems = ""

// assertSync runs a step, and checks its result.
func (n *offlineAuthority) assertSync(columns []string, rows, want string) {
	n.t.Helper()
	if got := n.syncRows(columns, rows); got != want {
		n.t.Fatalf("syncRows(%s) = %q, want %q", rows, got, want)
	}
}
