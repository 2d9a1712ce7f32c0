//go:build integration

package connector_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/doctor"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// TestRuns runs scenarios with exported files against one real node, each as a different authority.
func TestRuns(t *testing.T) {
	w := startWorld(t, config.Rate{}, noSecondOfficer)
	for name, test := range map[string]func(*office){
		"without a heartbeat interval, only adverse changes are sent":  testRunNeedsInterval,
		"single revocations are sent while a mass change is withheld":  testRevocationsDuringHold,
		"two sources do not undo the events of each other":             testTwoSources,
		"a connector stops sending once a copy of its state has run":   testCopiedState,
		"a version that an officer has restored follows its row again": testMistakenVersion,
		"a dry run lists the events and sends none":                    testDryRun,
		"a failed full read stops reinstatements but not revocations":  testLaterComparisonFails,
		"a changing table is read again":                               testTableChangesDuringFirstRead,
	} {
		t.Run(name, func(t *testing.T) { test(w.newFileOffice(t)) })
	}

	// last, because it changes the node
	t.Run("a revocation lost in a restore is sent again", func(t *testing.T) {
		testRestoredCluster(w.newFileOffice(t))
	})
}

// hundredRowsStartingWith returns a table of 100 licences. They are valid, except for the first ones, which have the
// words.
func (o *office) hundredRowsStartingWith(words ...string) []string {
	rows := []string{"identifier,status"}
	for n, word := range slices.Concat(words, slices.Repeat([]string{"正常"}, 100))[:100] {
		rows = append(rows, o.licenceID(n)+","+word)
	}

	return rows
}

func testRunNeedsInterval(o *office) {
	o.Authority = o.Provinces[province].Authorities[0]
	o.cfg.Token = o.machineTokens[o.Code]
	o.setExport(o.hundredRowsStartingWith("吊销")...)
	c, closeConnector := o.openConnector()
	err := c.Run(o.Context())
	closeConnector()
	if err == nil || !strings.Contains(err.Error(), "`hutong province anchor change office-0 --interval 15m`") {
		o.Errorf("Run() = %v, want an error with the operator's command", err)
	}

	o.assertStatuses("revoked unlisted")

	for _, step := range []struct{ word, want string }{{"暂扣", "suspended"}, {"正常", "suspended"}} {
		waitForNextSecond()
		o.setExport(o.hundredRowsStartingWith("吊销", step.word)...)
		if _, err := o.runPass(); err == nil {
			o.Errorf("RunPass() with the row %s succeeds, want an error", step.word)
		}

		o.assertStatuses("revoked " + step.want + " unlisted")
	}
}

// testRevocationsDuringHold has single revocations between two mass changes that nobody confirms.
func testRevocationsDuringHold(o *office) {
	words := slices.Repeat([]string{"正常"}, 100)
	changeRowsAndAssertHold := func(from, to int, word string, sent, held int) *connector.Hold {
		o.Helper()
		copy(words[from:to], slices.Repeat([]string{word}, to-from))
		o.setExport(o.hundredRowsStartingWith(words...)...)
		hold := o.assertPassHoldsAndSends(sent).Hold
		if hold.Adverse != held {
			o.Fatalf("%d adverse statuses are held, want %d", hold.Adverse, held)
		}

		return hold
	}

	o.setExport(o.hundredRowsStartingWith()...)
	// The comparison is older than the heartbeat interval.
	o.cfg.Source = backdatedSource{o.cfg.Source, time.Now().Add(-2 * time.Hour)}
	o.assertPassSends(0)
	findings := doctor.Examine(
		o.Context(),
		doctor.Options{NodeAddress: o.node.BaseURL(), Now: trust.TimeOf(time.Now())},
	).Findings
	if !o.fetchProfile().Overdue {
		o.Error("the authority is not overdue after an old comparison")
	}

	namesAuthority := func(f doctor.Finding) bool {
		return f.Check == "heartbeat" && strings.Contains(f.Symptom, o.Code)
	}
	if !slices.ContainsFunc(findings, namesAuthority) {
		o.Errorf("the doctor finds %+v, want the overdue authority %s", findings, o.Code)
	}

	first := changeRowsAndAssertHold(10, 40, "失效", 30, 30)
	changeRowsAndAssertHold(0, 1, "吊销", 1, 30)
	changeRowsAndAssertHold(40, 70, "失效", 30, 60)
	changeRowsAndAssertHold(1, 2, "吊销", 1, 60)
	o.assertStatuses("revoked revoked -")

	if o.fetchProfile().Overdue {
		o.Error("the hold has stopped the issuer heartbeat")
	}

	must(0, connector.ConfirmHold(o.cfg.StateDir, first.Code))
	changeRowsAndAssertHold(0, 0, "", 30, 30)
}

func testDryRun(o *office) {
	const isHeld, notHeld = true, false
	assertDryRun := func(want string, held bool, words ...string) {
		o.Helper()
		o.setExport(o.hundredRowsStartingWith(words...)...)
		before := len(o.countEventsBySubject())
		o.cfg.DryRun = true
		out := must(o.runPass())
		o.cfg.DryRun = false
		listed := strings.Count(string(must(os.ReadFile(filepath.Join(o.cfg.StateDir, "dry-run.csv")))), ",-,")
		if got := fmt.Sprint(out.Statuses); got != want {
			o.Errorf("statuses of the dry run = %s, want %s", got, want)
		}

		if listed != out.Sent {
			o.Errorf("the dry run lists %d events, want %d", listed, out.Sent)
		}

		if (out.Hold != nil) != held {
			o.Errorf("hold of the dry run = %+v, want a hold: %t", out.Hold, held)
		}

		if got := len(o.countEventsBySubject()); got != before {
			o.Errorf("licences with events after the dry run = %d, want %d", got, before)
		}
	}

	assertDryRun("map[revoked:1 suspended:2 valid:97]", notHeld, "吊销", "暂扣", "暂扣")
	if !o.fetchProfile().Overdue {
		o.Error("a dry run has sent an issuer heartbeat")
	}

	o.assertPassSends(3)
	assertDryRun("map[other:47]", isHeld, slices.Repeat([]string{"吊销"}, 50)...)
	assertDryRun("map[valid:1]", notHeld, "吊销", "正常", "暂扣")
	o.assertExportSends(0, o.hundredRowsStartingWith("吊销", "暂扣", "暂扣")...)
	o.assertReportedProblems()
	if left := must(filepath.Glob(filepath.Join(o.cfg.StateDir, connector.TempPrefix+"*"))); left != nil {
		o.Errorf("a dry run has left %v", left)
	}
}

// An incrementalSource is a table that can follow changes. Each comparison after the first ends with an
// error, unless that is nil.
type incrementalSource struct {
	*office
	compared bool
	failure  error
}

func (f *incrementalSource) Read(
	ctx context.Context,
	since time.Time,
	each func(*source.Row) error,
) (source.ReadResult, error) {
	if since.IsZero() {
		if f.compared && f.failure != nil {
			return source.ReadResult{}, f.failure
		}

		f.compared = true
	}

	result, err := f.cfg.Source.Read(ctx, since, func(r *source.Row) error {
		r.SpellingChecksum = 1
		return each(r)
	})

	result.SupportsIncremental = true
	return result, err
}

// openIncrementalConnector opens a connector on cfg.Source as an incrementalSource.
func (o *office) openIncrementalConnector(failure error) *connector.Connector {
	cfg := o.cfg
	cfg.Source = &incrementalSource{office: o, failure: failure}
	return must(connector.Open(cfg))
}

func testLaterComparisonFails(o *office) {
	o.cfg.PollInterval = time.Millisecond
	o.cfg.CompareInterval = time.Nanosecond
	o.setExport(o.hundredRowsStartingWith("暂扣")...)
	c := o.openIncrementalConnector(errors.New("the server hangs"))
	o.runPassesUntil(c, "a comparison has failed", func(connector.PassOutcome) bool {
		return strings.Contains(o.log.String(), "the server hangs")
	})

	o.setExport(o.hundredRowsStartingWith("正常", "吊销")...)
	must(c.RunPass(o.Context()))
	must(0, c.Close())
	o.assertStatuses("suspended revoked")

	c = o.openIncrementalConnector(source.ErrIncomplete)
	defer c.Close()

	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	if err := c.Run(ctx); !errors.Is(err, source.ErrIncomplete) {
		o.Errorf("Run() = %v, want %v", err, source.ErrIncomplete)
	}
}

// A changingSource is a table that changes during its first read.
type changingSource struct {
	*office
	wasRead bool
}

func (s *changingSource) Read(
	ctx context.Context,
	since time.Time,
	visit func(*source.Row) error,
) (source.ReadResult, error) {
	if !s.wasRead {
		s.wasRead = true
		return source.ReadResult{}, source.ErrTableChanged
	}

	return s.cfg.Source.Read(ctx, since, visit)
}

func testTableChangesDuringFirstRead(o *office) {
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	o.setExport(o.hundredRowsStartingWith("吊销")...)
	cfg := o.cfg
	cfg.PollInterval = time.Millisecond
	cfg.Source = &changingSource{office: o}
	cfg.OnOutcome = func(_ connector.PassOutcome, err error) {
		if err == nil {
			cancel()
		} else if !o.fetchProfile().Overdue {
			o.Error("an issuer heartbeat after a failed read")
		}
	}

	c := must(connector.Open(cfg))
	defer c.Close()

	if err := c.Run(ctx); err != nil {
		o.Fatalf("Run() = %v, want it to repeat the read", err)
	}

	o.assertStatuses("revoked")
}

// testRestoredCluster loses a revocation while the table does not change. The very next pass must send
// it again.
func testRestoredCluster(o *office) {
	n := o.Nodes()[0]
	operator := must(o.Nodes()[0].AddOperator("operator"))
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	var backup bytes.Buffer
	must(0, nodetest.WaitFor(ctx, "the node knows the token", func() (bool, error) {
		_, err := o.node.Snapshot(ctx, operator, &backup)
		return err == nil, nil
	}))

	o.assertSourceSends("archive", o.TempDir(), 0, o.licenceID(200)+",正常") // the backup does not know it
	o.cfg.PollInterval = time.Hour                                         // no comparison follows the first
	o.setExport(o.hundredRowsStartingWith("吊销")...)
	o.confirmAdditionalSource()
	c := o.openIncrementalConnector(nil)
	defer c.Close()

	must(c.RunPass(ctx))

	must(0, n.Stop())
	must(node.Restore(
		must(config.Load(n.ConfigFile)),
		bytes.NewReader(backup.Bytes()),
		repair.RestoreOptions{Force: true, NoOtherProvince: true},
		slog.New(slog.DiscardHandler),
	))
	must(0, n.Start())
	must(0, nodetest.WaitForReady(ctx, n))
	o.assertStatuses("unlisted")
	must(c.RunPass(ctx))
	o.assertStatuses("revoked")
	if p := o.fetchProfile(); !p.Overdue || !p.HasSource("archive") {
		o.Errorf("after the restore: %+v, want the authority to wait for its other source", p)
	}
}

// assertSourceSends makes one pass for another source, and checks the number of events that it sends.
func (o *office) assertSourceSends(name, dir string, sent int, rows ...string) {
	o.Helper()
	before := o.cfg
	defer func() { o.cfg = before }()

	o.cfg.SourceName = name
	o.cfg.StateDir = dir
	o.setExport(append([]string{"identifier,status"}, rows...)...)
	o.confirmAdditionalSource()
	o.assertPassSends(sent)
}

// confirmAdditionalSource confirms the configured source if it is new and the authority has others.
func (o *office) confirmAdditionalSource() {
	o.Helper()
	if profile := o.fetchProfile(); len(profile.Sources) > 0 && !profile.HasSource(o.cfg.SourceName) {
		outcome := must(o.runPass())
		must(0, connector.ConfirmHold(o.cfg.StateDir, outcome.Hold.Code))
	}
}

// testTwoSources must not undo each other's events.
func testTwoSources(o *office) {
	oldDir := o.TempDir()
	newDir := o.TempDir()
	valid := func(n int) string { return o.licenceID(n) + ",正常" }
	o.assertSourceSends("main", oldDir, 0, valid(0), valid(1))
	o.assertSourceSends("new", newDir, 0, valid(2))

	// Licence 0 moves to the new source. Licence 1 is copied, and the old source contradicts itself.
	for _, sent := range []struct{ byOld, byNew int }{{2, 1}, {0, 0}} {
		o.assertSourceSends("main", oldDir, sent.byOld, valid(1), o.licenceID(1)+",吊销")
		o.assertSourceSends("new", newDir, sent.byNew, valid(0), valid(1), valid(2))
		o.assertStatuses("valid other -")
	}

	// A named source recognizes its own events.
	o.assertSourceSends("new", newDir, 2, valid(1), o.licenceID(2)+",暂扣")
	o.assertStatuses("other other suspended")
	o.assertSourceSends("new", newDir, 1, valid(1), valid(2))
	o.assertStatuses("other other valid")
}

// testCopiedState starts a connector on a copy of the state directory while the original one runs.
func testCopiedState(o *office) {
	o.setExport(o.hundredRowsStartingWith()...)
	o.assertPassSends(0)
	copied := o.TempDir()
	must(0, os.CopyFS(copied, os.DirFS(o.cfg.StateDir)))
	original := o.openIncrementalConnector(nil)
	defer original.Close()

	must(original.RunPass(o.Context()))
	o.cfg.StateDir = copied
	o.assertPassSends(0)

	o.setExport(o.hundredRowsStartingWith("吊销")...)
	out := must(original.RunPass(o.Context()))
	if out.Sent != 0 {
		o.Errorf("the original connector sent %d events, want none", out.Sent)
	}

	if out.Hold == nil || !out.Hold.TakenOver {
		o.Errorf("hold of the original connector = %+v, want TakenOver", out.Hold)
	}
}

// testMistakenVersion has an officer put version 1 back in force while the connector runs.
func testMistakenVersion(o *office) {
	mistake := o.versionID(0, 2) + ",rescinded"
	o.setExport("identifier,status", o.licenceID(0)+",valid", mistake)
	c := o.openIncrementalConnector(nil)
	defer c.Close()

	must(c.RunPass(o.Context()))
	o.assertStatuses("superseded")
	wrong := o.loggedState(statuslog.KindCredential, o.lookUpSubject(o.licenceID(0))).Entry.Ref
	correction := api.Event{Identifier: o.licenceID(0), Status: "valid", Corrects: new(api.Position(wrong))}
	must(o.node.PushEvents(o.Context(), o.Token, api.Events{Authority: o.Code, Events: []api.Event{correction}}))

	for _, status := range []string{"valid", "suspended"} {
		o.setExport("identifier,status", o.licenceID(0)+","+status, mistake)
		must(c.RunPass(o.Context()))
		o.assertStatuses(status)
	}
}
