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

func TestRuns(t *testing.T) {
	w := newWorld(t, config.Rate{}, 0)
	for name, test := range map[string]func(*office){
		"no interval":              noInterval,
		"after a hold":             afterHold,
		"licences in two sources":  twoSources,
		"a copied state directory": copiedState,
		"a mistaken version":       mistakenVersion,
		"dry run":                  dryRun,
		"a later comparison fails": laterFailure,
	} {
		t.Run(name, func(t *testing.T) { test(w.fileOffice(t)) })
	}

	// last, because it changes the node
	t.Run("restored cluster", func(t *testing.T) { restoredCluster(w.fileOffice(t)) })
}

// rows returns a table of 100 licences. They are valid, except for the first ones, which have the
// words.
func (o *office) rows(words ...string) []string {
	rows := []string{"identifier,status"}
	for n, word := range slices.Concat(words, slices.Repeat([]string{"正常"}, 100))[:100] {
		rows = append(rows, o.id(n)+","+word)
	}

	return rows
}

func noInterval(o *office) {
	o.Authority = o.Provinces[province].Authorities[0]
	o.cfg.Token = o.Token
	o.export(o.rows("吊销")...)
	c, done := o.open()
	err := c.Run(o.Context())
	done()
	if err == nil ||
		!strings.Contains(err.Error(), "`hutong province anchor change office-0 --interval 15m`") ||
		len(o.events()) > 0 {
		o.Errorf("Run() = %v, want the operator's command and nothing sent", err)
	}

	o.once(1, false) // a person sees its exit code
}

// afterHold has single revocations between two mass changes that nobody confirms.
func afterHold(o *office) {
	words := slices.Repeat([]string{"正常"}, 100)
	change := func(from, to int, word string, sent, held int) *connector.Hold {
		o.Helper()
		copy(words[from:to], slices.Repeat([]string{word}, to-from))
		o.export(o.rows(words...)...)
		hold := o.once(sent, true).Hold
		if hold.Adverse != held {
			o.Fatalf("%d adverse statuses are held, want %d", hold.Adverse, held)
		}

		return hold
	}

	o.export(o.rows()...)
	o.cfg.Source = comparedAt{o.cfg.Source, time.Now().Add(-2 * time.Hour)} // longer ago than the heartbeat interval
	o.once(0, false)
	findings := doctor.Examine(
		o.Context(),
		doctor.Options{NodeAddress: o.node.BaseURL(), Now: trust.TimeOf(time.Now())},
	).Findings
	if !o.profile().Overdue ||
		!slices.ContainsFunc(findings, func(f doctor.Finding) bool {
			return f.Check == "heartbeat" && strings.Contains(f.Symptom, o.Code)
		}) {
		o.Errorf("the doctor finds %+v, want the overdue authority %s", findings, o.Code)
	}

	first := change(10, 40, "失效", 30, 30)
	change(0, 1, "吊销", 1, 30)
	change(40, 70, "失效", 30, 60)
	change(1, 2, "吊销", 1, 60)
	o.want("revoked revoked -")

	if o.profile().Overdue {
		o.Error("the hold has stopped the issuer heartbeat")
	}

	must(0, connector.ConfirmHold(o.cfg.StateDir, first.Code))
	change(0, 0, "", 30, 30)
}

func dryRun(o *office) {
	dry := func(want string, held bool, words ...string) {
		o.Helper()
		o.export(o.rows(words...)...)
		before := len(o.events())
		o.cfg.DryRun = true
		out := must(o.try())
		o.cfg.DryRun = false
		listed := strings.Count(string(must(os.ReadFile(filepath.Join(o.cfg.StateDir, "dry-run.csv")))), ",-,")
		if fmt.Sprint(out.Statuses) != want ||
			listed != out.Sent ||
			(out.Hold != nil) != held ||
			len(o.events()) != before {
			o.Errorf("a dry run = %+v with %d lines, want %s, held = %v and no event", out, listed, want, held)
		}
	}

	dry("map[revoked:1 suspended:2]", false, "吊销", "暂扣", "暂扣")
	if !o.profile().Overdue {
		o.Error("a dry run has sent an issuer heartbeat")
	}

	o.once(3, false)
	dry("map[other:47]", true, slices.Repeat([]string{"吊销"}, 50)...)
	dry("map[valid:1]", false, "吊销", "正常", "暂扣")
	o.load(0, o.rows("吊销", "暂扣", "暂扣")...)
	o.wantReport()
	if left := must(filepath.Glob(filepath.Join(o.cfg.StateDir, connector.TempPrefix+"*"))); left != nil {
		o.Errorf("a dry run has left %v", left)
	}
}

// A followed is a table that can follow changes. Each comparison after the first ends with an
// error, unless that is nil.
type followed struct {
	*office
	compared bool
	failure  error
}

func (f *followed) Read(ctx context.Context, since time.Time, each func(*source.Row) error) (source.ReadResult, error) {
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

// follow opens a connector on cfg.Source as a followed.
func (o *office) follow(failure error) *connector.Connector {
	cfg := o.cfg
	cfg.Source = &followed{office: o, failure: failure}
	return must(connector.Open(cfg))
}

func laterFailure(o *office) {
	o.cfg.PollInterval = time.Millisecond
	o.cfg.CompareInterval = time.Nanosecond
	o.export(o.rows("暂扣")...)
	c := o.follow(errors.New("the server hangs"))
	o.until(c, "a comparison has failed", func(connector.PassOutcome) bool {
		return strings.Contains(o.log.String(), "the server hangs")
	})

	o.export(o.rows("正常", "吊销")...)
	must(c.RunPass(o.Context()))
	must(0, c.Close())
	o.want("suspended revoked")

	c = o.follow(source.ErrIncomplete)
	defer c.Close()

	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	if err := c.Run(ctx); !errors.Is(err, source.ErrIncomplete) {
		o.Errorf("Run() = %v, want %v", err, source.ErrIncomplete)
	}
}

// restoredCluster loses a revocation while the table does not change. The very next pass must send
// it again.
func restoredCluster(o *office) {
	n := o.Nodes()[0]
	operator := must(o.Nodes()[0].AddOperator("operator"))
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	var backup bytes.Buffer
	must(0, nodetest.WaitUntil(ctx, "the node knows the token", func() (bool, error) {
		_, err := o.node.Snapshot(ctx, operator, &backup)
		return err == nil, nil
	}))

	o.asSource("archive", o.TempDir(), 0, o.id(200)+",正常") // the backup does not know it
	o.cfg.PollInterval = time.Hour                         // no comparison follows the first
	o.export(o.rows("吊销")...)
	o.confirmAdditionalSource()
	c := o.follow(nil)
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
	must(0, nodetest.WaitReady(ctx, n))
	o.want("-")
	must(c.RunPass(ctx))
	o.want("revoked")
	if p := o.profile(); !p.Overdue || !p.HasSource("archive") {
		o.Errorf("after the restore: %+v, want the authority to wait for its other source", p)
	}
}

// asSource makes one pass for another source, and checks the number of events that it sends.
func (o *office) asSource(name, dir string, sent int, rows ...string) {
	o.Helper()
	before := o.cfg
	defer func() { o.cfg = before }()

	o.cfg.SourceName = name
	o.cfg.StateDir = dir
	o.export(append([]string{"identifier,status"}, rows...)...)
	o.confirmAdditionalSource()
	o.once(sent, false)
}

// confirmAdditionalSource confirms the configured source if it is new and the authority has others.
func (o *office) confirmAdditionalSource() {
	o.Helper()
	if profile := o.profile(); len(profile.Sources) > 0 && !profile.HasSource(o.cfg.SourceName) {
		outcome := must(o.try())
		must(0, connector.ConfirmHold(o.cfg.StateDir, outcome.Hold.Code))
	}
}

// twoSources must not undo each other's events.
func twoSources(o *office) {
	oldDir := o.TempDir()
	newDir := o.TempDir()
	valid := func(n int) string { return o.id(n) + ",正常" }
	o.asSource("main", oldDir, 0, valid(0), valid(1))
	o.asSource("new", newDir, 0, valid(2))

	// Licence 0 moves to the new source. Licence 1 is copied, and the old source contradicts itself.
	for _, sent := range []struct{ byOld, byNew int }{{2, 1}, {0, 0}} {
		o.asSource("main", oldDir, sent.byOld, valid(1), o.id(1)+",吊销")
		o.asSource("new", newDir, sent.byNew, valid(0), valid(1), valid(2))
		o.want("valid other -")
	}

	// A named source recognizes its own events.
	o.asSource("new", newDir, 2, valid(1), o.id(2)+",暂扣")
	o.want("other other suspended")
	o.asSource("new", newDir, 1, valid(1), valid(2))
	o.want("other other valid")
}

// copiedState starts a connector on a copy of the state directory while the original one runs.
func copiedState(o *office) {
	o.export(o.rows()...)
	o.once(0, false)
	copied := o.TempDir()
	must(0, os.CopyFS(copied, os.DirFS(o.cfg.StateDir)))
	original := o.follow(nil)
	defer original.Close()

	must(original.RunPass(o.Context()))
	o.cfg.StateDir = copied
	o.once(0, false)

	o.export(o.rows("吊销")...)
	if out := must(original.RunPass(o.Context())); out.Sent != 0 || out.Hold == nil || !out.Hold.TakenOver {
		o.Errorf("RunPass() of the original = %+v, want it taken over and nothing sent", out)
	}
}

// mistakenVersion has an officer put version 1 back in force while the connector runs.
func mistakenVersion(o *office) {
	mistake := o.version(0, 2) + ",rescinded"
	o.export("identifier,status", o.id(0)+",valid", mistake)
	c := o.follow(nil)
	defer c.Close()

	must(c.RunPass(o.Context()))
	o.want("superseded")
	wrong := o.folded(statuslog.KindCredential, o.subject(o.id(0))).Entry.Ref
	correction := api.Event{Identifier: o.id(0), Status: "valid", Corrects: new(api.Position(wrong))}
	must(o.node.PushEvents(o.Context(), o.Token, api.Events{Authority: o.Code, Events: []api.Event{correction}}))

	for _, status := range []string{"valid", "suspended"} {
		o.export("identifier,status", o.id(0)+","+status, mistake)
		must(c.RunPass(o.Context()))
		o.want(status)
	}
}
