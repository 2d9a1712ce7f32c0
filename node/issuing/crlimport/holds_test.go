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

func TestHoldsReadOnlyNewLeaves(t *testing.T) {
	p := trusttest.Must(
		sample.Open(t.Context(), sample.Config{Dir: filepath.Join(t.TempDir(), "data"), IssuerCount: 2}),
	)
	defer p.Close()

	now := trust.TimeOf(time.Now())
	add := func(subject byte, status statuslog.Status) {
		e := statuslog.Event{Kind: statuslog.KindCertificate, Status: status, Effective: now}
		e.Subject[0] = subject
		trusttest.Must(appendEvents(t.Context(), p.Registry, []statuslog.Event{e}))
	}

	holds := new(HoldCache)
	check := func(when string, want ...byte) {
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
			t.Errorf("%s: Certificates() = %v, %v, want %v", when, got, err, want)
		}
	}

	add(1, statuslog.StatusSuspended)
	add(2, statuslog.StatusRevoked)
	check("at first", 1)

	// Certificate 1 appears again only if the old events are read again.
	clear(holds.subjects)
	add(3, statuslog.StatusSuspended)
	add(4, statuslog.StatusRevoked)
	check("after additional leaves", 3)

	for name, change := range map[string]func(*registry.Province){
		"a closed key":  func(was *registry.Province) { was.IgnoredLeaves = registry.IgnoredLeaves{{Position: 1}} },
		"a truncation":  func(was *registry.Province) { was.TruncatedEventCount++ },
		"a shorter log": func(was *registry.Province) { was.Log.Size++ },
		"another root":  func(was *registry.Province) { was.Log.Root[0]++ },
		"another leaf":  func(was *registry.Province) { was.Log.Size-- },
	} {
		clear(holds.subjects)
		holds.coveredState = &registry.Province{Entry: holds.coveredState.Entry, Log: holds.coveredState.Log}
		change(holds.coveredState)
		check("after "+name, 1, 3)
	}
}
