//go:build release

package benchmarks

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// forEachTable runs benchmark for each size of one authority's table, which is not loaded yet. The
// nodes have the rate limit of the example configuration.
func forEachTable(b *testing.B, benchmark func(*testing.B, *connectorSite)) {
	for _, rowCount := range selectEventCounts(2000, 200_000) {
		b.Run(fmt.Sprint("rows=", rowCount), func(b *testing.B) {
			s := startConnectorSite(b, config.Rate{PerSecond: 200, Burst: 400})
			s.publishAuthorities(b)
			s.createTable(b, rowCount)
			benchmark(b, s)
		})
	}
}

// BenchmarkConnectorFirstLoad measures the rows per second of a first load from PostgreSQL, from the
// start of the command to its exit, and the connector's peak memory in bytes. Each row needs an event.
func BenchmarkConnectorFirstLoad(b *testing.B) {
	forEachTable(b, func(b *testing.B, s *connectorSite) {
		load := s.syncOnce(b)
		b.ReportMetric(float64(s.adverseRowCount)/load.wallTime.Seconds(), "rows/s")
		b.ReportMetric(float64(load.peakMemory), "peak-B")
		b.ReportMetric(0, "ns/op")
	})
}

// BenchmarkConnector measures a connector that has loaded its table.
//
//   - stage=comparison: the seconds, CPU seconds and peak memory of a run that finds no change.
//   - stage=change: seconds from an SQL update to the verdict in another province.
func BenchmarkConnector(b *testing.B) {
	forEachTable(b, func(b *testing.B, s *connectorSite) {
		s.syncOnce(b)

		b.Run("stage=comparison", s.measureComparisons)
		b.Run("stage=change", func(b *testing.B) {
			s.startService(b, connector.ReadyMessage)
			s.timeChanges(b).report(b)
		})
	})
}

// BenchmarkConnectorFiles measures how many sealed PDFs of 1.3 MB per second are affirmed by the
// connector of an authority whose log already has the table's events, and by `hutong issuer affirm`.
// The files were just written, so the disk plays no part.
func BenchmarkConnectorFiles(b *testing.B) {
	fileCount := shortOr(3, 400)
	forEachTable(b, func(b *testing.B, s *connectorSite) {
		s.syncOnce(b)
		dir, export := s.writeArchive(b, fileCount)

		affirmToken := s.shareCertificate(b).Token
		affirm := runToEnd(b, s.newIssuerCommand(b.Context(), affirmToken, "affirm", dir, "--expires=长期", "-o=json"))
		if err := checkAffirmed(affirm.stdout, fileCount); err != nil {
			b.Fatal(err)
		}

		// An additional source would wait for a confirmation.
		runToEnd(b, s.newIssuerCommand(b.Context(), s.token, "retire", "main", "--yes"))

		cmd := s.newIssuerCommand(b.Context(), s.token,
			"sync", "-", "--whole", "--source=files", "--state", filepath.Join(b.TempDir(), "state"), "-o=json")
		cmd.Stdin = strings.NewReader(export)
		load := runToEnd(b, cmd)
		if err := checkSent(load.stdout, fileCount); err != nil {
			b.Fatal(err)
		}

		b.ReportMetric(float64(fileCount)/load.wallTime.Seconds(), "sync-files/s")
		b.ReportMetric(float64(fileCount)/affirm.wallTime.Seconds(), "affirm-files/s")
		b.ReportMetric(0, "ns/op")
	})
}

// writeArchive writes sealed PDFs to a new directory. export is a table of them in CSV.
func (s *connectorSite) writeArchive(b *testing.B, fileCount int) (dir, export string) {
	owner := s.authorities[0]
	signer := ofdtest.Identity{Certificate: owner.Certificate, Key: owner.Key}
	spec := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer, Time: now()}}

	dir = b.TempDir()
	lines := []string{"licence,file,status,expires\n"}
	for i := range fileCount {
		path := filepath.Join(dir, fmt.Sprint(i, ".pdf"))
		unsealed := pdfbuild.New(pdfbuild.Page{Lines: []string{fmt.Sprint(i)}, PaddingBytes: storedFileBytes})
		if err := os.WriteFile(path, pdftest.Seal(b, unsealed, spec).Data, 0o600); err != nil {
			b.Fatal(err)
		}

		lines = append(lines, fmt.Sprintf("%d,%s,valid,长期\n", i, path))
	}

	return dir, strings.Join(lines, "")
}

// shareCertificate lists the certificate of the table's authority for the second authority too, and
// returns the second. Files that it affirms are still new to the connector.
func (s *connectorSite) shareCertificate(b *testing.B) *trusttest.Authority {
	home := s.Provinces[sample.Code]
	draft := home.DraftList()
	i := slices.IndexFunc(draft.Anchors, func(a list.Anchor) bool { return a.ID == s.authorities[0].ID })

	anchor := draft.Anchors[i]
	anchor.ID = "shared"
	anchor.Authority = home.Authorities[1].Code
	anchor.StatusCoverage.Interval = 0
	draft.Anchors = append(draft.Anchors, anchor)
	if err := s.Publish(b.Context(), draft); err != nil {
		b.Fatal(err)
	}

	if err := s.WaitForLists(b.Context(), s.homeNode); err != nil {
		b.Fatal(err)
	}

	return home.Authorities[1]
}

// checkAffirmed checks the output of `hutong issuer affirm`.
func checkAffirmed(output []byte, want int) error {
	affirmedCount := 0
	for line := range bytes.Lines(output) {
		var receipt api.Receipt
		if err := json.Unmarshal(line, &receipt); err != nil {
			return err
		}

		// There is no batch number if the file was already affirmed or needs approval.
		if receipt.Number != 0 {
			affirmedCount++
		}
	}

	if affirmedCount != want {
		return fmt.Errorf("%w: %d files were affirmed, want %d", errWrongResult, affirmedCount, want)
	}

	return nil
}

// checkSent checks the output of `hutong issuer sync`.
func checkSent(output []byte, want int) error {
	var outcome connector.PassOutcome
	if err := json.Unmarshal(output, &outcome); err != nil {
		return err
	}

	if outcome.Sent != want {
		return fmt.Errorf("%w: %d statuses were sent, want %d", errWrongResult, outcome.Sent, want)
	}

	return nil
}

func TestSkippedFilesAreNoticed(t *testing.T) {
	if err := checkAffirmed([]byte("{\"number\":1}\n{}\n"), 2); !errors.Is(err, errWrongResult) {
		t.Errorf("checkAffirmed(one of two files) = %v, want %v", err, errWrongResult)
	}

	if err := checkSent([]byte(`{"rows":2,"sent":1}`), 2); !errors.Is(err, errWrongResult) {
		t.Errorf("checkSent(one of two files) = %v, want %v", err, errWrongResult)
	}
}
