//go:build integration

package audit

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Progress saved between two passes can be loaded.
func TestProgressBetweenPasses(t *testing.T) {
	var log bytes.Buffer
	fs := vfs.NewMem()
	if err := fs.MkdirAll("d", 0o700); err != nil {
		t.Fatal(err)
	}

	a := &Auditor{cfg: Config{FS: fs, Dir: "d", Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	a.save()
	if _, err := fs.Stat("d/" + progressFile); err != nil {
		t.Fatal(err)
	}

	if p := a.load(); p.Province != "" || log.Len() > 0 {
		t.Errorf("load() = a pass over %q, and it logged %q; want the beginning, and nothing logged",
			p.Province, log.String())
	}
}
