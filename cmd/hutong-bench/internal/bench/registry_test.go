//go:build integration

package bench

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func newSigners(n int) []*trusttest.Authority {
	p := trusttest.NewWorld(trusttest.Config{}).Admit(sample.Code)
	for _, g := range newGrants("issuer-", n) {
		p.AddAuthority(g)
	}

	return p.Authorities
}

// preparePushes splits total events into batches of at most size events, and numbers each signer's
// batches from 1. last is the size of the last batch.
func TestPlanNumbersEachSignersBatches(t *testing.T) {
	for _, c := range []struct{ signers, total, size, batches, last int }{
		{signers: 1, total: 10, size: 4, batches: 3, last: 2},
		{signers: 3, total: 10, size: 4, batches: 3, last: 2},
		{signers: 2, total: 8, size: 4, batches: 2, last: 4},
		{signers: 2, total: 1, size: 1000, batches: 1, last: 1},
		{signers: 2, total: 0, size: 4, batches: 0, last: 0},
	} {
		all := new(writer).preparePushes(newSigners(c.signers), c.total, c.size)
		if len(all) != c.batches {
			t.Errorf("preparePushes(%+v) made %d batches, want %d", c, len(all), c.batches)
			continue
		}

		numbers := map[*trusttest.Authority]uint64{}
		next := uint64(0)
		for _, p := range all {
			numbers[p.authority]++
			if p.batchNumber != numbers[p.authority] || p.firstHandle != next {
				t.Errorf("preparePushes(%+v): batch %d begins at %d, want %d and %d",
					c, p.batchNumber, p.firstHandle, numbers[p.authority], next)
			}

			next += uint64(p.eventCount)
		}

		if next != uint64(c.total) || (c.batches > 0 && all[c.batches-1].eventCount != c.last) {
			t.Errorf("preparePushes(%+v) holds %d events", c, next)
		}
	}
}

func TestSignedPushesAreReadableBatches(t *testing.T) {
	const eventCount, batchSize = 5, 3
	by := newSigners(1)
	all := new(writer).preparePushes(by, eventCount, batchSize)
	seen := map[trust.Subject]bool{}
	for _, p := range all {
		s, err := statuslog.ReadBatch(p.signedBatch)
		if err != nil {
			t.Fatal(err)
		}

		if !s.Verify(by[0].StatusKey.Public()) {
			t.Errorf("batch %d: the signature does not verify", p.batchNumber)
		}

		if s.Number != p.batchNumber {
			t.Errorf("batch %d: Number = %v, want %v", p.batchNumber, s.Number, p.batchNumber)
		}

		if s.Digest != p.digest {
			t.Errorf("batch %d: Digest = %v, want %v", p.batchNumber, s.Digest, p.digest)
		}

		if len(s.Events) != p.eventCount {
			t.Errorf("batch %d: len(Events) = %v, want %v", p.batchNumber, len(s.Events), p.eventCount)
		}

		for i, e := range s.Events {
			if seen[e.Subject] || e.Subject != p.expectation(uint64(i)).subject {
				t.Errorf("event %d of batch %d has a subject that is duplicated or is not the expected one",
					i, p.batchNumber)
			}

			seen[e.Subject] = true
		}
	}
}

// A receipt for a different batch is an error.
func TestReceiptsAreChecked(t *testing.T) {
	p := &push{
		authority:   &trusttest.Authority{Province: sample.Code, AuthorityConfig: trusttest.AuthorityConfig{Code: "A"}},
		batchNumber: 7,
		digest:      trust.Digest{1},
	}
	good := api.Receipt{
		Province:  sample.Code,
		Authority: "A",
		Number:    7,
		Position:  3,
		Index:     9,
		Digest:    trust.Digest{1},
	}
	if err := p.checkReceipt(good); err != nil {
		t.Errorf("checkReceipt(the batch's receipt) = %v, want nil", err)
	}

	for name, change := range map[string]func(*api.Receipt){
		"province":  func(r *api.Receipt) { r.Province = "330000" },
		"authority": func(r *api.Receipt) { r.Authority = "B" },
		"number":    func(r *api.Receipt) { r.Number++ },
		"digest":    func(r *api.Receipt) { r.Digest[5] ^= 1 },
		"no index":  func(r *api.Receipt) { r.Index = 0 },
	} {
		bad := good
		change(&bad)
		if err := p.checkReceipt(bad); !errors.Is(err, errWrongResult) {
			t.Errorf("checkReceipt(a receipt with another %s) = %v, want %v", name, err, errWrongResult)
		}
	}
}

func TestRetryable(t *testing.T) {
	for status, want := range map[int]bool{503: true, 409: false, 500: false, 422: false} {
		if got := isRetryable(&client.ProblemError{Problem: api.Problem{Status: status}}); got != want {
			t.Errorf("isRetryable(status %d) = %v, want %v", status, got, want)
		}
	}

	if isRetryable(nil) || isRetryable(os.ErrClosed) {
		t.Error("an error that is not a problem response is retryable")
	}
}

// The writer samples each event with its position in the log. It records three signed batches, and
// three single events of an operated authority, two of which share a position.
func TestSamplePositions(t *testing.T) {
	const eventCount, batchSize = 10, 4
	var w writer
	refsBySubject := map[trust.Subject]statuslog.EventRef{}
	for i, p := range w.preparePushes(newSigners(2), eventCount, batchSize) {
		p.position = uint64(100 + i)
		w.recordPush(p)
		w.recordPush(&push{
			authority:  &trusttest.Authority{AuthorityConfig: trusttest.AuthorityConfig{Operated: true}},
			eventCount: 1,
			position:   uint64(200 + i/2),
		})
		for j, e := range newRevocations(p.firstHandle, p.eventCount) {
			refsBySubject[e.Subject] = statuslog.EventRef{Position: p.position, Index: uint32(j)}
		}
	}

	for _, e := range w.sampleExpectations() {
		want, known := refsBySubject[e.subject]
		if !known || e.ref != want {
			t.Fatalf("the sample has %+v, want %+v", e.ref, want)
		}
	}

	if got := w.leafCount(); got != 5 {
		t.Errorf("leaves = %d, want 5: two single events share one", got)
	}

	if got := w.ackedEvents.Load(); got != 13 {
		t.Errorf("events = %d, want 13", got)
	}
}

func TestDiskBytes(t *testing.T) {
	dir := t.TempDir()
	for name, size := range map[string]int{"a": 10, "b/c": 90} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}

		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	if got, err := diskBytes(dir); err != nil || got != 100 {
		t.Errorf("diskBytes = %d, %v, want 100", got, err)
	}

	if _, err := diskBytes(filepath.Join(dir, "none")); err == nil {
		t.Error("diskBytes of a missing directory = nil error")
	}
}

func TestRegistryRejectsEventCountOutOfRange(t *testing.T) {
	for _, n := range []int{-1, 0, MaxEvents + 1} {
		if _, err := MeasureRegistry(t.Context(), RegistryOptions{Events: n}); err == nil {
			t.Errorf("MeasureRegistry with %d events = nil error", n)
		}
	}
}

func TestRegistryTableFits80Columns(t *testing.T) {
	r := RegistryReport{
		Figures: RegistryFigures{
			CommitP50:     123456,
			CommitP99:     1234567,
			Singles:       123456,
			Bulk:          1234567,
			AbsentRate:    12345678,
			AbsentP50:     1234.5,
			AbsentP99:     1234.5,
			RSS:           12345,
			PeakRSS:       12345,
			BytesPerEvent: 12345,
			StateBytes:    1234,
			Restart:       123.45,
			Writers:       64,
			BulkSenders:   8,
			Events:        MaxEvents,
			Leaves:        123456,
			Nodes:         3,
			Cores:         128,
		},
		Ratios: RegistryRatios{CommitP50: 1234.5, CommitP99: 1234.5},
	}
	var table bytes.Buffer
	r.Print(&table)
	for line := range strings.Lines(table.String()) {
		if n := utf8.RuneCountInString(strings.TrimRight(line, "\n")); n > 80 {
			t.Errorf("a line of the table has %d characters, want at most 80: %q", n, line)
		}
	}
}
