package records

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	dayCount      = 180
	recordsPerDay = 8000
	officeCount   = 2000

	homeProvince trust.Province = "310000"
)

// randomUsageRecords returns n records of the day that starts at dayStart. A fifth come from 31
// provinces, and all name a requester.
func randomUsageRecords(dayStart trust.Time, n int) []wire.UsageRecord {
	usageRecords := make([]wire.UsageRecord, n)
	provinces := identifier.Provinces()[:31]
	randomOffice := func() string { return trusttest.AuthorityCode(homeProvince, rand.IntN(officeCount)) }
	for i := range usageRecords {
		record := wire.UsageRecord{
			Time:             dayStart + rand.N[trust.Time](86400),
			VerifierProvince: homeProvince,
			Requester:        randomOffice(),
			HomeProvince:     homeProvince,
			Authority:        randomOffice(),
			Result:           wire.UsageValid,
		}
		if i%5 == 0 {
			record.VerifierProvince = provinces[rand.IntN(len(provinces))]
		}

		_, _ = crand.Read(record.ID[:])
		_, _ = crand.Read(record.Subject[:])
		usageRecords[i] = record
	}

	return usageRecords
}

type emptyRegistry struct{}

func (emptyRegistry) View() *registry.View { return new(registry.View) }

// measureStore fills and queries one node's encrypted store.
func (r *Report) measureStore(ctx context.Context, opts Options, dir string) error {
	opts.Progress("180 days of records")
	cfg := records.Config{
		Dir:              dir,
		LocalProvince:    homeProvince,
		VerdictRetention: (dayCount + 2) * 24 * time.Hour,
		QueryRetention:   1096 * 24 * time.Hour,
		MaxBytes:         1 << 40,
		Registry:         emptyRegistry{},
		Logger:           slog.Default(),
		StorageKeys:      trusttest.Must(atrest.NewKeys(trusttest.NewKey())),
	}
	subjects, err := fillStore(ctx, records.Open(cfg))
	if err != nil {
		return err
	}

	manager := records.Open(cfg) // reopening empties Pebble's write-ahead log
	defer manager.Close()

	for isBusy := true; isBusy; { // wait for compactions to finish
		cpuBefore := selfCPUTime()
		time.Sleep(time.Second)
		isBusy = selfCPUTime()-cpuBefore > 20*time.Millisecond
	}

	var times []time.Duration
	for _, subject := range subjects {
		start := selfCPUTime()
		result, err := manager.Find(ctx, wire.UsageQuery{
			HomeProvince: homeProvince,
			Subjects:     []trust.Subject{subject},
			Limit:        100,
			EndPosition:  wire.UsagePositionAfter(trust.TimeOf(time.Now())),
		})
		times = append(times, selfCPUTime()-start)
		if err != nil || len(result.Records) != 1 {
			return fmt.Errorf("a query found %d records, expected 1: %v", len(result.Records), err)
		}
	}

	slices.Sort(times)
	r.QueryCPU = times[len(times)/2].Seconds() * 1000
	return filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			r.RecordBytes += float64(info.Size()) / (dayCount * recordsPerDay)
		}

		return err
	})
}

// fillStore stores the records of all days, closes manager and returns some of the subjects.
func fillStore(ctx context.Context, manager *records.Manager) (subjects []trust.Subject, err error) {
	for day := 0; day < dayCount && err == nil; day++ {
		usageRecords := randomUsageRecords(
			trust.TimeOf(time.Now().Truncate(24*time.Hour))-trust.Time(dayCount-day)*86400,
			recordsPerDay,
		)
		if day%12 == 0 {
			subjects = append(subjects, usageRecords[0].Subject)
		}

		_, err = manager.Receive(ctx, usageRecords)
		err = errors.Join(err, ctx.Err(), manager.Cleanup(ctx))
	}

	return subjects, errors.Join(err, manager.Close())
}

func selfCPUTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
