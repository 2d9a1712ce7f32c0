//go:build release

package benchmarks

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// forEachStore runs benchmark for each size of a table that has the licences of many authorities. The
// flag -events replaces the numbers of rows.
func forEachStore(b *testing.B, benchmark func(b *testing.B, authorityCount, rowCount int)) {
	type size struct{ authorityCount, rowCount int }
	for _, s := range selectSizes(size{20, 2000}, size{200, 200_000}, size{3000, 300_000}, size{10_000, 30_000}) {
		rowCount := selectEventCounts(s.rowCount)[0]
		b.Run(fmt.Sprintf("authorities=%d/rows=%d", s.authorityCount, rowCount), func(b *testing.B) {
			benchmark(b, s.authorityCount, rowCount)
		})
	}
}

// BenchmarkStoreConnectorFirstLoad measures the rows per second of a store's first load from PostgreSQL,
// and the connector's peak memory in bytes. store/single is that rate over the rate of an ordinary
// connector, which loads as many rows of one authority into a province of its own.
func BenchmarkStoreConnectorFirstLoad(b *testing.B) {
	forEachStore(b, func(b *testing.B, authorityCount, rowCount int) {
		single := startConnectorSite(b, config.Rate{})
		single.publishAuthorities(b)
		single.createTable(b, rowCount)
		store := startStoreSite(b, authorityCount, rowCount)

		// Both sites are ready, so that the two loads are close in time.
		waitForIdle(store.Nodes()...)
		singleLoad := single.syncOnce(b)
		for _, n := range single.Nodes() {
			stopNode(b, n)
		}

		storeLoad := store.syncOnce(b)
		b.ReportMetric(float64(rowCount)/storeLoad.wallTime.Seconds(), "rows/s")
		b.ReportMetric(singleLoad.wallTime.Seconds()/storeLoad.wallTime.Seconds(), "store/single")
		b.ReportMetric(float64(storeLoad.peakMemory), "peak-B")
		b.ReportMetric(0, "ns/op")
	})
}

// BenchmarkStoreConnector measures a store's connector that has loaded its table.
//
//   - stage=comparison: the seconds, CPU seconds and peak memory of a run with --once that finds no
//     change, including the start of the connector.
//   - stage=change: seconds from an SQL update to the verdict in another province.
//   - stage=idle: the service's polls, with one comparison and its heartbeats in each iteration of
//     225 s. It reports the requests per second, the share of a core that the connector and the busiest
//     node use, and the connector's peak memory.
func BenchmarkStoreConnector(b *testing.B) {
	forEachStore(b, func(b *testing.B, authorityCount, rowCount int) {
		s := startStoreSite(b, authorityCount, rowCount)
		s.syncOnce(b)
		allUpToDate := fmt.Sprintf("upToDate=%d ", authorityCount)

		b.Run("stage=comparison", s.measureComparisons)
		b.Run("stage=change", func(b *testing.B) {
			s.startService(b, allUpToDate)
			s.timeChanges(b).report(b)
		})

		b.Run("stage=idle", func(b *testing.B) {
			period := shortOr(3*time.Second, issuerHeartbeatInterval/4) // the longest that a connector allows
			s.measureIdleService(b, s.startService(b, allUpToDate, "--compare", period.String()), period)
		})
	})
}

// startStoreSite returns a site whose table is not loaded yet. Its nodes have no rate limit, which would
// otherwise decide the speed of a connector that makes several requests for each authority.
func startStoreSite(b *testing.B, authorityCount, rowCount int) *connectorSite {
	s := startConnectorSite(b, config.Rate{})
	s.addStoreAuthorities(b, authorityCount)
	s.syncArgs = []string{writeQuery(b, "SELECT * FROM licences"), "--profiles", s.writeProfiles(b)}
	s.publishAuthorities(b)
	s.createTable(b, rowCount)
	return s
}

// addStoreAuthorities replaces the site's single authority with many, each with a token.
func (s *connectorSite) addStoreAuthorities(b *testing.B, authorityCount int) {
	s.token = ""
	s.authorities = nil
	for _, grant := range newGrants("store-", authorityCount) {
		grant.Operated = true
		s.authorities = append(s.authorities, s.Provinces[sample.Code].AddAuthority(grant))
	}

	s.addTokens(b)
}

// addTokens gives each authority a program's token, and publishes them at once.
func (s *connectorSite) addTokens(tb testing.TB) {
	var principals []access.Principal
	authoritiesByCode := map[string]*trusttest.Authority{}
	for _, a := range s.authorities {
		principals = append(principals, access.Principal{Name: "program-" + a.ID, Authority: a.Code, Machine: true})
		authoritiesByCode[a.Code] = a
	}

	keepToken := func(p access.Principal, token string) error {
		authoritiesByCode[p.Authority].Token = token
		return nil
	}

	if err := access.AddPrincipals(s.homeNode.Settings.DraftFile, principals, keepToken); err != nil {
		tb.Fatal(err)
	}

	if err := s.homeNode.PublishSettings(); err != nil {
		tb.Fatal(err)
	}
}

// writeProfiles returns a new directory with a profile for each authority.
func (s *connectorSite) writeProfiles(b *testing.B) string {
	dir := b.TempDir()
	for _, a := range s.authorities {
		profile := trusttest.Must(json.Marshal(map[string]any{
			"name":     a.ID,
			"province": a.Province,
			"nodes":    []string{s.homeNode.URL()},
			"token":    a.Token,
		}))
		if err := os.WriteFile(filepath.Join(dir, a.ID+".profile"), profile, 0o600); err != nil {
			b.Fatal(err)
		}
	}

	return dir
}

// measureIdleService measures a running connector for one period per iteration.
func (s *connectorSite) measureIdleService(b *testing.B, pid int, period time.Duration) {
	time.Sleep(period / 2) // puts the next comparison in the middle of the first iteration

	requestsBefore := s.countRequests(b)
	connectorCPU := startCPUTimer([]int{pid})
	var nodeCPUs []func() time.Duration
	for _, n := range s.Clusters[0].Nodes {
		nodeCPUs = append(nodeCPUs, startCPUTimer([]int{n.Process().Pid}))
	}

	for b.Loop() {
		time.Sleep(period)
	}

	var busiestNodeCPU time.Duration
	for _, cpuUsed := range nodeCPUs {
		busiestNodeCPU = max(busiestNodeCPU, cpuUsed())
	}

	seconds := b.Elapsed().Seconds()
	b.ReportMetric(connectorCPU().Seconds()/seconds, "connector-cores")
	b.ReportMetric(busiestNodeCPU.Seconds()/seconds, "node-cores")
	b.ReportMetric((s.countRequests(b)-requestsBefore)/seconds, "requests/sec")
	b.ReportMetric(float64(memoryOf(pid).peak), "peak-B")
	b.ReportMetric(0, "ns/op")

	if err := s.checkEventCount(b.Context(), s.expectedEventCount()); err != nil {
		b.Fatal(err)
	}
}

// countRequests returns the number of requests that the connector's node has served, on all routes.
func (s *connectorSite) countRequests(b *testing.B) float64 {
	return sumMetric(b, s.homeNode, "hutong_http_request_seconds_count")
}
