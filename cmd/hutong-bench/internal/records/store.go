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
	days    = 180
	perDay  = 8000
	offices = 2000

	home trust.Province = "310000"
)

// randomUses returns n records of the day that starts at first. A fifth come from 31 provinces, and
// all name a requester.
func randomUses(first trust.Time, n int) []wire.UsageRecord {
	uses := make([]wire.UsageRecord, n)
	provinces := identifier.Provinces()[:31]
	office := func() string { return trusttest.AuthorityCode(home, rand.IntN(offices)) }
	for i := range uses {
		u := wire.UsageRecord{
			Time:             first + rand.N[trust.Time](86400),
			VerifierProvince: home,
			Requester:        office(),
			HomeProvince:     home,
			Authority:        office(),
			Result:           wire.UsageValid,
		}
		if i%5 == 0 {
			u.VerifierProvince = provinces[rand.IntN(len(provinces))]
		}

		_, _ = crand.Read(u.ID[:])
		_, _ = crand.Read(u.Subject[:])
		uses[i] = u
	}

	return uses
}

type noLists struct{}

func (noLists) View() *registry.View { return new(registry.View) }

// measureStore fills and queries one node's encrypted store.
func (r *Report) measureStore(ctx context.Context, o Options, dir string) error {
	o.Progress("180 days of records")
	cfg := records.Config{
		Dir:              dir,
		LocalProvince:    home,
		VerdictRetention: (days + 2) * 24 * time.Hour,
		QueryRetention:   1096 * 24 * time.Hour,
		MaxBytes:         1 << 40,
		Registry:         noLists{},
		Logger:           slog.Default(),
		StorageKeys:      trusttest.Must(atrest.NewKeys(trusttest.NewKey())),
	}
	wanted, err := fill(ctx, records.Open(cfg))
	if err != nil {
		return err
	}

	k := records.Open(cfg) // empties Pebble's write-ahead log
	defer k.Close()

	for busy := true; busy; { // compactions
		before := cpu()
		time.Sleep(time.Second)
		busy = cpu()-before > 20*time.Millisecond
	}

	var times []time.Duration
	for _, subject := range wanted {
		start := cpu()
		found, err := k.Find(ctx, wire.UsageQuery{
			HomeProvince: home,
			Subjects:     []trust.Subject{subject},
			Limit:        100,
			EndPosition:  wire.UsagePositionAfter(trust.TimeOf(time.Now())),
		})
		times = append(times, cpu()-start)
		if err != nil || len(found.Records) != 1 {
			return fmt.Errorf("a query found %d records, want 1: %v", len(found.Records), err)
		}
	}

	slices.Sort(times)
	r.QueryCPU = times[len(times)/2].Seconds() * 1000
	return filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			r.RecordBytes += float64(info.Size()) / (days * perDay)
		}

		return err
	})
}

// fill closes k and returns some of the subjects.
func fill(ctx context.Context, k *records.Manager) (wanted []trust.Subject, err error) {
	for day := 0; day < days && err == nil; day++ {
		uses := randomUses(trust.TimeOf(time.Now().Truncate(24*time.Hour))-trust.Time(days-day)*86400, perDay)
		if day%12 == 0 {
			wanted = append(wanted, uses[0].Subject)
		}

		_, err = k.Receive(ctx, uses)
		err = errors.Join(err, ctx.Err(), k.Cleanup(ctx))
	}

	return wanted, errors.Join(err, k.Close())
}

func cpu() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
