//go:build integration

package crlimport

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// HoldCache remembers which certificates are suspended (on hold), and reads only the log entries
// added since its last use. The test empties the cache to see what is read again. If the state of
// the log that the cache remembers no longer matches, the whole log is read.
func TestHoldsReadOnlyNewLeaves(t *testing.T) {
	p := trusttest.Must(
		sample.Open(t.Context(), sample.Config{Dir: filepath.Join(t.TempDir(), "data"), IssuerCount: 2}),
	)
	defer p.Close()

	now := trust.TimeOf(time.Now())
	appendStatus := func(subject byte, status statuslog.Status) {
		e := statuslog.Event{Kind: statuslog.KindCertificate, Status: status, Effective: now}
		e.Subject[0] = subject
		trusttest.Must(appendEvents(t.Context(), p.Registry, []statuslog.Event{e}))
	}

	holds := new(HoldCache)
	assertOnHold := func(when string, want ...byte) {
		t.Helper()

		tx := p.Registry.ReadTx()
		defer tx.Close()

		var got []byte
		err := trusttest.Must(Open(tx, holds, now)).
			ForEachCertificate(func(s trust.Subject, _ []statuslog.Entry) error {
				got = append(got, s[0])
				return nil
			})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: ForEachCertificate() = %v, %v, want %v", when, got, err, want)
		}
	}

	appendStatus(1, statuslog.StatusSuspended)
	appendStatus(2, statuslog.StatusRevoked)
	assertOnHold("at first", 1)

	// Certificate 1 appears again only if the old events are read again.
	clear(holds.subjects)
	appendStatus(3, statuslog.StatusSuspended)
	appendStatus(4, statuslog.StatusRevoked)
	assertOnHold("after additional leaves", 3)

	for name, change := range map[string]func(*registry.Province){
		"a closed key": func(covered *registry.Province) {
			covered.IgnoredLeaves = registry.IgnoredLeaves{{Position: 1}}
		},
		"a truncation":  func(covered *registry.Province) { covered.TruncatedEventCount++ },
		"a shorter log": func(covered *registry.Province) { covered.Log.Size++ },
		"another root":  func(covered *registry.Province) { covered.Log.Root[0]++ },
		"another leaf":  func(covered *registry.Province) { covered.Log.Size-- },
	} {
		clear(holds.subjects)
		holds.coveredState = &registry.Province{Entry: holds.coveredState.Entry, Log: holds.coveredState.Log}
		change(holds.coveredState)
		assertOnHold("after "+name, 1, 3)
	}
}
