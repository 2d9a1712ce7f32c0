//go:build release

package benchmarks

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const auditEntriesPerSecond = 200

// BenchmarkRecordInAuditLog reports the bytes of disk for a verdict's audit entry, including its share
// of the signatures and headers, at 200 entries per simulated second. An entry names a subject, and
// also an identifier if the credential states one.
func BenchmarkRecordInAuditLog(b *testing.B) {
	entryCount := shortOr(10_000, 100_000)
	for _, hasIdentifier := range []bool{false, true} {
		b.Run(fmt.Sprint("identifier=", hasIdentifier), func(b *testing.B) {
			key := trusttest.NewKey()
			var dir string
			for b.Loop() {
				dir = writeAuditLog(b, key, entryCount, hasIdentifier)
			}

			if err := checkAuditLog(dir, key, entryCount); err != nil {
				b.Fatal(err)
			}

			b.ReportMetric(float64(trusttest.Must(diskBytes(dir)))/float64(entryCount), "disk-B/entry")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// writeAuditLog returns the directory of a new log.
func writeAuditLog(tb testing.TB, key *sm2sig.PrivateKey, entryCount int, hasIdentifier bool) string {
	dir := filepath.Join(tb.TempDir(), "audit")
	var elapsedSeconds atomic.Int64
	log, err := auditlog.Open(auditlog.Config{
		Dir:            dir,
		CheckpointFile: dir + ".checkpoint",
		LogName:        "310000/310000-1",
		SigningKey:     key,
		ReaderKeys:     []*sm2sig.PublicKey{key.Public()},
		Retention:      auditlog.MinRetention,
		FreeBytes:      func() uint64 { return 1 },
		Logger:         slog.Default(),
		ClockInDoubt:   func() bool { return false },
		Now:            func() trust.Time { return trust.Time(1_800_000_000 + elapsedSeconds.Load()) },
	})
	if err != nil {
		tb.Fatal(err)
	}
	defer log.Close()

	random := rand.New(rand.NewPCG(1, 1))
	for range entryCount / auditEntriesPerSecond {
		for range auditEntriesPerSecond - 1 {
			log.Add(newVerdictEntry(random, hasIdentifier))
		}

		// Commit writes and signs the entries, as happens at the end of each real second.
		if err := log.Commit(newVerdictEntry(random, hasIdentifier)); err != nil {
			tb.Fatal(err)
		}

		elapsedSeconds.Add(1)
	}

	return dir
}

// newVerdictEntry returns the entry of a random service counter. Each counter has its own name,
// office and address.
func newVerdictEntry(random *rand.Rand, hasIdentifier bool) auditlog.Entry {
	const identifierFormat = "1.2.156.3005.2.11100000000013127D001.11310000MB0000000A.%09d.001.X"

	counter := random.IntN(officeCount)
	entry := auditlog.Entry{
		Action:  "POST /v1/verify",
		Outcome: "valid",
		Who:     fmt.Sprintf("hall-huangpu-%04d", counter),
		Role:    "requester",
		Office:  fmt.Sprintf("1131000000%07dX", counter),
		Address: fmt.Sprintf("10.31.%d.%d:%d", counter/250, counter%250, 32768+random.IntN(28000)),
	}
	if hasIdentifier {
		entry.Note("identifier", fmt.Sprintf(identifierFormat, random.IntN(1e9)))
	}

	subject := fmt.Sprintf("%016x%016x%016x%016x", random.Uint64(), random.Uint64(), random.Uint64(), random.Uint64())
	entry.Note("subject", subject)
	return entry
}

func checkAuditLog(dir string, key *sm2sig.PrivateKey, entryCount int) error {
	result, err := auditlog.Verify(auditlog.VerifyConfig{Dir: dir, TrustedKeys: []*sm2sig.PublicKey{key.Public()}})
	if err != nil {
		return err
	}

	if int(result.Entries) != entryCount || result.Findings != nil {
		return fmt.Errorf("%w: the audit log has %d entries and the findings %v, want %d and no findings",
			errWrongResult, result.Entries, result.Findings, entryCount)
	}

	return nil
}

func TestMissingAuditEntryIsNoticed(t *testing.T) {
	key := trusttest.NewKey()
	dir := writeAuditLog(t, key, auditEntriesPerSecond, false)
	if err := checkAuditLog(dir, key, auditEntriesPerSecond+1); !errors.Is(err, errWrongResult) {
		t.Errorf("checkAuditLog() of a short log = %v, want %v", err, errWrongResult)
	}
}

// BenchmarkRecordedVerdict measures the seconds per verdict over HTTP, on all cores, while three nodes
// keep usage records and audit logs. The nodes and their clients share this process.
func BenchmarkRecordedVerdict(b *testing.B) {
	keyFile := filepath.Join(b.TempDir(), "audit.pem")
	if err := keyfile.SaveSM2(keyFile, keyclient.RoleAudit, trusttest.NewKey(), nodetest.Protector); err != nil {
		b.Fatal(err)
	}

	reader := string(trusttest.Must(trusttest.NewKey().Public().MarshalText()))
	f := startFederation(b, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{
		Province:    sample.Code,
		NodeCount:   3,
		Authorities: newGrants("issuer-", 1),
		Configure: func(cfg *config.Config) {
			cfg.Keys.AuditFile = keyFile
			cfg.Audit.Readers = []string{reader}
		},
	}}})
	publishLists(b, f)

	issuer := f.Provinces[sample.Code].Authorities[0]
	codes := make([]*document, 4000)
	for i := range codes {
		codes[i] = newCode(issuer)
	}

	nodes := f.Nodes()
	verdicts := newWorkload(httpClientCount, 1, func(worker int) func() error {
		client := dialPlainClient(b, nodes[worker%len(nodes)].APIAddress())
		client.extraHeaders = "Authorization: Bearer " + issuer.Token + "\r\n"
		return cycle(codes, worker*workerStride, client.expectValid)
	})

	// One turn must include the periodic writes of the records and of the audit log.
	runLongTurns(b, shortOr(time.Second, 6*time.Second), verdicts)
	b.ReportMetric(1/verdicts.rate(), "sec/verdict")

	// A node that drops its records would look faster.
	for _, n := range nodes {
		for _, metric := range []string{"hutong_use_records_lost_total", "hutong_auditlog_omitted_total"} {
			if count := sumMetric(b, n, metric); count > 0 {
				b.Fatalf("%v: %s of %s = %.0f, want 0", errWrongResult, metric, n.Name, count)
			}
		}
	}
}
