//go:build release && !baseline

package benchmarks

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// operatorPagePaths are what one refresh of the operator's page requests.
var operatorPagePaths = []string{
	"/v1/node", "/v1/country/members/" + string(sample.Code) + "?limit=5", "/readyz?verbose", "/v1/federation",
	"/v1/cluster/members", "/v1/cluster/reports", "/v1/tasks",
}

// BenchmarkSummaries compares a node before and after each authority of a store has sent a summary with
// five types and two problems. It reports the ratios of the median times of the operator's page and of
// `hutong doctor`, of the node's CPU time for each, and of its memory after a restart and these
// requests. The page without summaries does not request the report.
func BenchmarkSummaries(b *testing.B) {
	for _, authorityCount := range selectSizes(20, 10_000) {
		b.Run(fmt.Sprintf("authorities=%d", authorityCount), func(b *testing.B) {
			s := startSummarySite(b, authorityCount)
			s.measure(b, operatorPagePaths) // lets the node finish its work on the new trust list
			before := s.measure(b, operatorPagePaths)
			s.forEachAuthority(b, s.sendSummary)
			after := s.measure(b, append(slices.Clone(operatorPagePaths), "/v1/gaps?limit=0"))

			gaps := trusttest.Must(s.homeNode.Client.Gaps(b.Context(), s.operatorToken))
			if gaps.AuthorityCount != authorityCount || gaps.Unreported != 0 {
				b.Fatalf("got %d authorities, %d unreported, want %d, 0",
					gaps.AuthorityCount, gaps.Unreported, authorityCount)
			}

			b.ReportMetric(after.page.Seconds(), "page-s")
			b.ReportMetric(after.page.Seconds()/before.page.Seconds(), "page/without")
			b.ReportMetric(after.doctor.Seconds(), "doctor-s")
			b.ReportMetric(after.doctor.Seconds()/before.doctor.Seconds(), "doctor/without")
			b.ReportMetric(after.pageCPU.Seconds()/before.pageCPU.Seconds(), "page-cpu/without")
			b.ReportMetric(after.doctorCPU.Seconds()/before.doctorCPU.Seconds(), "doctor-cpu/without")
			b.ReportMetric(after.memoryBytes, "memory-B")
			b.ReportMetric(after.memoryBytes/before.memoryBytes, "memory/without")
			b.ReportMetric(0, "ns/op")
		})
	}
}

type summarySite struct {
	*connectorSite
	operatorToken string
}

// startSummarySite returns a site in which each authority has sent a heartbeat.
func startSummarySite(b *testing.B, authorityCount int) *summarySite {
	s := &summarySite{connectorSite: startConnectorSite(b, config.Rate{})}
	s.addStoreAuthorities(b, authorityCount)
	s.publishAuthorities(b)
	s.operatorToken = trusttest.Must(s.homeNode.AddOperator("benchmark"))
	s.forEachAuthority(b, func(b *testing.B, a *trusttest.Authority) error {
		profile, err := s.homeNode.Client.AuthorityProfile(b.Context(), a.Token)
		if err != nil {
			return err
		}

		heartbeat := profile.NewHeartbeat(statuslog.DefaultSource, time.Now())
		_, err = s.homeNode.Client.PushHeartbeat(b.Context(), a.Token, heartbeat)
		return err
	})

	return s
}

func (s *summarySite) forEachAuthority(b *testing.B, send func(*testing.B, *trusttest.Authority) error) {
	const senderCount = 10
	var wg sync.WaitGroup
	for part := range slices.Chunk(s.authorities, len(s.authorities)/senderCount) {
		wg.Go(func() {
			for _, a := range part {
				if err := send(b, a); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}

	wg.Wait()
}

func (s *summarySite) sendSummary(b *testing.B, a *trusttest.Authority) error {
	summary := api.SourceSummary{
		Source:   statuslog.DefaultSource,
		Problems: map[string]int{"bad-time": 7, "twice": 1},
		Types:    map[string]int{},
	}
	for i := range 5 {
		summary.Types[fmt.Sprintf("%s%03d", nodetest.LicenceType[:18], i)] = 100 + i
	}

	return s.homeNode.Client.PushSummary(b.Context(), a.Token, summary)
}

type summaryCosts struct {
	page, doctor       time.Duration
	pageCPU, doctorCPU time.Duration // of the node, which other work on the machine disturbs less
	memoryBytes        float64
}

// measure restarts the node first, so that its memory does not depend on what it has done before.
func (s *summarySite) measure(b *testing.B, pagePaths []string) (costs summaryCosts) {
	stopNode(b, s.homeNode)
	startNode(b, s.homeNode)
	waitForReady(b, s.homeNode)
	waitForIdle(s.homeNode)

	pids := pidsOf([]*localnet.Node{s.homeNode})
	stopTimer := startCPUTimer(pids)
	costs.page = medianTime(func() {
		for _, path := range pagePaths {
			s.get(b, path)
		}
	})
	costs.pageCPU = stopTimer()

	stopTimer = startCPUTimer(pids)
	costs.doctor = medianTime(func() {
		// The exit code depends on the findings.
		doctor := exec.CommandContext(b.Context(), hutongBinary(b), "doctor", "--node", s.homeNode.URL())
		doctor.Env = []string{"HUTONG_LANG=en"}
		output, _ := doctor.CombinedOutput()
		if !bytes.Contains(output, []byte("licences")) {
			b.Fatalf("doctor says nothing about the summaries: %s", output)
		}
	})
	costs.doctorCPU = stopTimer()

	costs.memoryBytes = sumMetric(b, s.homeNode, "process_resident_memory_bytes")
	return costs
}

func (s *summarySite) get(b *testing.B, path string) {
	request := trusttest.Must(http.NewRequestWithContext(b.Context(), http.MethodGet, s.homeNode.URL()+path, nil))
	request.Header.Set("Authorization", "Bearer "+s.operatorToken)
	response := trusttest.Must(s.HTTP.Do(request))
	defer response.Body.Close()

	if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK {
		b.Fatalf("GET %s = %s, %v, want 200", path, response.Status, err)
	}
}

func medianTime(run func()) time.Duration {
	times := make([]time.Duration, 51)
	for i := range times {
		startedAt := time.Now()
		run()
		times[i] = time.Since(startedAt)
	}

	slices.Sort(times)
	return times[len(times)/2]
}
