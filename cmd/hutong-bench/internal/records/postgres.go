package records

import (
	"cmp"
	"context"
	"errors"
	"os/exec"
	"time"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/older"
	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/records/storeprobe"
	"github.com/hutong-project/hutong/node/localnet/servers"
	"github.com/hutong-project/hutong/node/services/records/ledger"
	"github.com/hutong-project/hutong/node/services/records/postgres"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A round writes as many records at a time as the leader reads from its log.
const roundWrites, writeRecords = 20, 8192

// measurePostgres lets Hutong encrypt and write records, and psql copy the finished rows in binary form into the same, emptied table.
func (r *Report) measurePostgres(ctx context.Context, o Options) error {
	o.Progress("PostgreSQL")
	server, err := servers.StartPostgreSQL(ctx)
	if errors.Is(err, servers.ErrNotInstalled) {
		o.Progress("PostgreSQL is not installed, and is left out")
		return nil
	} else if err != nil {
		return err
	}
	defer server.Close()
	store := trusttest.Must(postgres.New(server.Address, [][16]byte{{1}}))
	defer store.Close()
	shelf := ledger.Shelf{Kind: ledger.Verdicts, Day: ledger.DayOf(trust.TimeOf(time.Now()))}
	var batches []ledger.Batch
	for n := range uint64(roundWrites) {
		batches = append(batches, ledger.Batch{Stream: ledger.Stream{Shelf: shelf}, Number: n + 1, Uses: storeprobe.Uses(shelf.Day.First(), writeRecords)})
	}
	_, err = inScratch(func(dir string) (_ any, err error) {
		psql := func(command string) {
			cmd := exec.CommandContext(ctx, "psql", "-X", "-c", command, server.Address)
			cmd.Dir = dir
			_, failure := older.Output(ctx, cmd)
			err = cmp.Or(err, failure)
		}
		rate := func(write func()) float64 {
			psql(`TRUNCATE hutong_records`)
			start := time.Now()
			write()
			return roundWrites * writeRecords / time.Since(start).Seconds()
		}
		var ours, theirs []float64
		err = store.Prepare(ctx)
		for range o.Rounds {
			ours = append(ours, rate(func() {
				for i := 0; i < len(batches) && err == nil; i++ {
					_, err = store.Write(ctx, shelf, ledger.RowsOf(batches[i:i+1]), ledger.Marks{batches[i].Stream: batches[i].Mark()})
				}
			}))
			psql(`\copy (SELECT * FROM hutong_records) TO 'rows' binary`)
			theirs = append(theirs, rate(func() { psql(`\copy hutong_records FROM 'rows' binary`) }))
		}
		r.PostgresRate, r.CopyRate, r.Ratios.PostgresOverCopy = compare(median(ours), median(theirs))
		size := server.DB.QueryRowContext(ctx, `SELECT sum(pg_total_relation_size(relid)) / $1 FROM pg_partition_tree('hutong_records')`, roundWrites*writeRecords)
		return nil, cmp.Or(err, size.Scan(&r.PostgresBytes))
	})
	return err
}
