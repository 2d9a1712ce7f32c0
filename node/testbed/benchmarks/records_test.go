//go:build release

package benchmarks

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	recordsPerDay = 8000
	officeCount   = 2000
	oneDay        = 24 * time.Hour
)

// BenchmarkRecordStore fills one node's encrypted store with usage records. It reports the bytes of
// disk per record, and the median CPU seconds of a query for one subject over all days.
func BenchmarkRecordStore(b *testing.B) {
	for _, dayCount := range selectSizes(12, 180) {
		b.Run(fmt.Sprint("days=", dayCount), func(b *testing.B) {
			cfg := newRecordStoreConfig(b, dayCount)
			subjects := fillRecordStore(b, cfg, dayCount)

			manager := records.Open(cfg) // reopening empties Pebble's write-ahead log
			closeAtEnd(b, manager.Close)
			waitForOwnCompactions(b)

			var cpuTimes latencies
			for i := 0; b.Loop(); i++ {
				cpuBefore := selfCPUTime()
				if err := findOneRecord(b.Context(), manager, subjects[i%len(subjects)]); err != nil {
					b.Fatal(err)
				}

				cpuTimes = append(cpuTimes, selfCPUTime()-cpuBefore)
			}

			size := trusttest.Must(diskBytes(cfg.Dir))
			b.ReportMetric(float64(size)/float64(dayCount*recordsPerDay), "disk-B/record")
			b.ReportMetric(median(cpuTimes).Seconds(), "cpu-sec/query")
			b.ReportMetric(0, "ns/op")
		})
	}
}

type emptyRegistry struct{}

func (emptyRegistry) View() *registry.View { return new(registry.View) }

func newRecordStoreConfig(tb testing.TB, dayCount int) records.Config {
	return records.Config{
		Dir:              filepath.Join(tb.TempDir(), "records"),
		LocalProvince:    sample.Code,
		VerdictRetention: time.Duration(dayCount+2) * oneDay,
		QueryRetention:   1096 * oneDay,
		MaxBytes:         1 << 40,
		Registry:         emptyRegistry{},
		Logger:           slog.Default(),
		StorageKeys:      trusttest.Must(atrest.NewKeys(trusttest.NewKey())),
	}
}

// fillRecordStore stores the records of the past days, and returns one subject of each day.
func fillRecordStore(tb testing.TB, cfg records.Config, dayCount int) (subjects []trust.Subject) {
	manager := records.Open(cfg)
	today := trust.TimeOf(time.Now().Truncate(oneDay))
	for age := dayCount; age > 0; age-- {
		usageRecords := newUsageRecords(today.Add(-time.Duration(age)*oneDay), recordsPerDay)
		subjects = append(subjects, usageRecords[0].Subject)
		if _, err := manager.Receive(tb.Context(), usageRecords); err != nil {
			tb.Fatal(err)
		}

		if err := manager.Cleanup(tb.Context()); err != nil {
			tb.Fatal(err)
		}
	}

	if err := manager.Close(); err != nil {
		tb.Fatal(err)
	}

	return subjects
}

// newUsageRecords returns n random records of the day that starts at dayStart. A fifth come from 31
// provinces, and all name a requester.
func newUsageRecords(dayStart trust.Time, n int) []wire.UsageRecord {
	provinces := identifier.Provinces()[:31]
	randomOffice := func() string { return trusttest.AuthorityCode(sample.Code, rand.IntN(officeCount)) }

	usageRecords := make([]wire.UsageRecord, n)
	for i := range usageRecords {
		record := wire.UsageRecord{
			Time:             dayStart + rand.N[trust.Time](86400),
			VerifierProvince: sample.Code,
			Requester:        randomOffice(),
			HomeProvince:     sample.Code,
			Authority:        randomOffice(),
			Result:           wire.UsageValid,
		}
		if i%5 == 0 {
			record.VerifierProvince = provinces[rand.IntN(len(provinces))]
		}

		_, _ = crand.Read(record.ID[:]) // never fails
		_, _ = crand.Read(record.Subject[:])
		usageRecords[i] = record
	}

	return usageRecords
}

// waitForOwnCompactions waits for a second in which this process uses little CPU time.
func waitForOwnCompactions(b *testing.B) {
	waitFor(b, "the compactions have finished", func() (bool, error) {
		cpuBefore := selfCPUTime()
		time.Sleep(time.Second)
		return selfCPUTime()-cpuBefore < 20*time.Millisecond, nil
	})
}

func findOneRecord(ctx context.Context, manager *records.Manager, subject trust.Subject) error {
	result, err := manager.Find(ctx, wire.UsageQuery{
		HomeProvince: sample.Code,
		Subjects:     []trust.Subject{subject},
		Limit:        100,
		EndPosition:  wire.UsagePositionAfter(now()),
	})
	if err != nil {
		return err
	}

	if len(result.Records) != 1 {
		return fmt.Errorf("%w: found %d records, want 1", errWrongResult, len(result.Records))
	}

	return nil
}

func TestMissingRecordIsNoticed(t *testing.T) {
	manager := records.Open(newRecordStoreConfig(t, 1))
	closeAtEnd(t, manager.Close)
	if err := findOneRecord(t.Context(), manager, trust.Subject{1}); !errors.Is(err, errWrongResult) {
		t.Errorf("findOneRecord() in an empty store = %v, want %v", err, errWrongResult)
	}
}

// BenchmarkRecordsInPostgreSQL measures the records per second that a node encrypts and writes.
// write/copy is that rate over the rate at which psql copies the resulting rows, in binary form, into
// the same table. disk-B/record includes the index.
func BenchmarkRecordsInPostgreSQL(b *testing.B) {
	const recordsPerWrite = 8192 // five seconds of a busy node

	db := startPostgreSQL(b)
	store := trusttest.Must(postgres.New(db.Address, [][16]byte{{1}}))
	defer store.Close()

	if err := store.EnsureSchema(b.Context()); err != nil {
		b.Fatal(err)
	}

	today := row.DayOf(now())
	writes := make([][]wire.UsageRecord, shortOr(2, 20))
	for i := range writes {
		writes[i] = newUsageRecords(today.FirstSecond(), recordsPerWrite)
	}

	dir := b.TempDir()
	psql := func(command string) {
		cmd := exec.CommandContext(b.Context(), "psql", "-X", "-c", command, db.Address)
		cmd.Dir = dir
		if output, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("psql -c %q: %v\n%s", command, err, output)
		}
	}

	var writeTimes, copyTimes latencies
	for b.Loop() {
		psql(`TRUNCATE hutong_records`)
		start := time.Now()
		for _, usageRecords := range writes {
			_, err := store.Write(b.Context(), postgres.WriterState{}, row.KindVerdict.PartitionOf(today), usageRecords)
			if err != nil {
				b.Fatal(err)
			}
		}

		writeTimes = append(writeTimes, time.Since(start))

		psql(`\copy (SELECT * FROM hutong_records) TO 'rows' binary`)
		psql(`TRUNCATE hutong_records`)
		start = time.Now()
		psql(`\copy hutong_records FROM 'rows' binary`)
		copyTimes = append(copyTimes, time.Since(start))
	}

	const sizeQuery = `SELECT sum(pg_total_relation_size(relid)), (SELECT count(*) FROM hutong_records)
		FROM pg_partition_tree('hutong_records')`
	var tableBytes, recordCount float64
	if err := db.DB.QueryRowContext(b.Context(), sizeQuery).Scan(&tableBytes, &recordCount); err != nil {
		b.Fatal(err)
	}

	if want := len(writes) * recordsPerWrite; int(recordCount) != want {
		b.Fatalf("%v: the table has %.0f rows, want %d", errWrongResult, recordCount, want)
	}

	b.ReportMetric(recordCount/median(writeTimes).Seconds(), "records/s")
	b.ReportMetric(median(copyTimes).Seconds()/median(writeTimes).Seconds(), "write/copy")
	b.ReportMetric(tableBytes/recordCount, "disk-B/record")
	b.ReportMetric(0, "ns/op")
}
