//go:build release

package benchmarks

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A recordingCluster is a cluster whose first node gives verdicts.
type recordingCluster struct {
	nodes    []*localnet.Node
	workload *workload
}

// BenchmarkRecordCopies gives verdicts at a node of a cluster of three, which copies their usage
// records, and at a single node, which does not. It reports the ratios of the two: of the rates, of
// the verdicts per CPU second of all nodes, and of the disk space for a record on all nodes.
func BenchmarkRecordCopies(b *testing.B) {
	single := startRecordingCluster(b, 1)
	cluster := startRecordingCluster(b, 3)

	singleCPU := startCPUTimer(pidsOf(single.nodes))
	clusterCPU := startCPUTimer(pidsOf(cluster.nodes))
	runLongTurns(b, shortOr(time.Second, 3*time.Second), single.workload, cluster.workload)
	single.waitForRecords(b, 1)
	cluster.waitForRecords(b, 2)

	cpuRatio := (cluster.verdictCount() / clusterCPU().Seconds()) / (single.verdictCount() / singleCPU().Seconds())
	b.ReportMetric(cluster.workload.rate(), "verdicts/s")
	b.ReportMetric(cluster.workload.ratioTo(single.workload), "rate/single")
	b.ReportMetric(cpuRatio, "cpu-rate/single")
	b.ReportMetric(cluster.bytesPerRecord(b)/single.bytesPerRecord(b), "disk/single")
}

func startRecordingCluster(b *testing.B, nodeCount int) *recordingCluster {
	f := startFederation(b, nodetest.Plan{
		Binary: hutongBinary(b),
		Clusters: []nodetest.ClusterPlan{{
			Province:    sample.Code,
			NodeCount:   nodeCount,
			TLS:         true,
			Authorities: newGrants("issuer-", 1),
			Configure:   useProductionSettings,
		}},
	})
	publishLists(b, f)
	for _, n := range f.Nodes() {
		waitForReady(b, n)
	}

	codes := make([]*document, fixtureCredentials)
	for i := range codes {
		codes[i] = newCode(f.Provinces[sample.Code].Authorities[0])
	}

	return &recordingCluster{nodes: f.Nodes(), workload: newHTTPWorkload(b, f.Nodes()[0].APIAddress(), codes)}
}

func (c *recordingCluster) verdictCount() float64 { return float64(len(c.workload.latencies())) }

// waitForRecords waits until every verdict has a record, and holderCount nodes have all of them.
func (c *recordingCluster) waitForRecords(b *testing.B, holderCount float64) {
	waitFor(b, "all records are stored", func() (bool, error) {
		totalBytes := 0.0
		for _, n := range c.nodes {
			totalBytes += sumMetric(b, n, "hutong_use_records_bytes")
		}

		isWritten := sumMetric(b, c.nodes[0], "hutong_use_records_total") == c.verdictCount()
		return isWritten && totalBytes == holderCount*sumMetric(b, c.nodes[0], "hutong_use_records_bytes"), nil
	})
}

// bytesPerRecord stops the nodes. A restart first empties Pebble's write-ahead log.
func (c *recordingCluster) bytesPerRecord(b *testing.B) float64 {
	for _, n := range c.nodes {
		stopNode(b, n)
		startNode(b, n)
		waitForReady(b, n)
	}

	var totalBytes int64
	for _, n := range c.nodes {
		stopNode(b, n)
		totalBytes += trusttest.Must(diskBytes(filepath.Join(n.DataDir(), records.DirName)))
	}

	return float64(totalBytes) / c.verdictCount()
}
