//go:build integration

package audit

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Progress saved between two passes can be loaded.
func TestProgressBetweenPasses(t *testing.T) {
	var log bytes.Buffer
	fs := vfs.NewMem()
	if err := fs.MkdirAll("d", 0o700); err != nil {
		t.Fatal(err)
	}

	a := &Auditor{cfg: Config{FS: fs, Dir: "d", Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	a.saveProgress()
	if _, err := fs.Stat("d/" + progressFile); err != nil {
		t.Fatal(err)
	}

	if p := a.loadProgress(); p.Province != "" || log.Len() > 0 {
		t.Errorf("loadProgress() = a pass over %q, and it logged %q; want the beginning, and nothing logged",
			p.Province, log.String())
	}
}

// A node that stops before its audit has resumed keeps the position.
func TestProgressSurvivesAShortRun(t *testing.T) {
	cfg := Config{FS: vfs.Default, Dir: t.TempDir(), Interval: time.Hour, Logger: slog.New(slog.DiscardHandler)}
	first := New(cfg)
	first.progress = progress{Province: "310000", verifiedTree: statuslog.NewTree()}
	first.progress.verifiedTree.Append([]byte("leaf"))
	first.saveProgress()

	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := New(cfg).Run(stopped); err != nil {
		t.Fatal(err)
	}

	tree, err := statuslog.UnmarshalTree(New(cfg).loadProgress().Tree)
	if err != nil || tree.Size() != 1 {
		t.Errorf("the saved tree = %v, %v, want one leaf", tree, err)
	}
}
