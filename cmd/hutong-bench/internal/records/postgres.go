package records

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A round consists of the writes of a busy node, each with the records of five seconds.
const (
	writesPerRound  = 20
	recordsPerWrite = 8192
)

// measurePostgres compares two rates: Hutong encrypting and writing records, and psql copying the
// resulting rows in binary form into the same table after it has been emptied.
func (r *Report) measurePostgres(ctx context.Context, opts Options, dir string) error {
	opts.Progress("PostgreSQL")
	server, err := servers.StartPostgreSQL(ctx)
	if errors.Is(err, servers.ErrNotInstalled) {
		opts.Progress("PostgreSQL is not installed, so its measurement is skipped")
		return nil
	} else if err != nil {
		return err
	}

	defer server.Close()

	store := trusttest.Must(postgres.New(server.Address, [][16]byte{{1}}))
	defer store.Close()

	day := row.DayOf(trust.TimeOf(time.Now()))
	var batches [][]wire.UsageRecord
	for range writesPerRound {
		batches = append(batches, randomUsageRecords(day.FirstSecond(), recordsPerWrite))
	}

	psql := func(command string) {
		cmd := exec.CommandContext(ctx, "psql", "-X", "-c", command, server.Address)
		cmd.Dir = dir
		if out, psqlErr := cmd.CombinedOutput(); psqlErr != nil && err == nil {
			err = fmt.Errorf("psql: %w: %.400s", psqlErr, out)
			if ctx.Err() != nil {
				err = ctx.Err()
			}
		}
	}

	measureRate := func(write func()) float64 {
		psql(`TRUNCATE hutong_records`)
		start := time.Now()
		write()
		return writesPerRound * recordsPerWrite / time.Since(start).Seconds()
	}

	var hutongRates, psqlRates []float64
	err = store.EnsureSchema(ctx)
	for range opts.Rounds {
		hutongRates = append(hutongRates, measureRate(func() {
			for i := 0; i < len(batches) && err == nil; i++ {
				_, err = store.Write(ctx, postgres.WriterState{}, row.KindVerdict.PartitionOf(day), batches[i])
			}
		}))

		psql(`\copy (SELECT * FROM hutong_records) TO 'rows' binary`)
		psqlRates = append(psqlRates, measureRate(func() { psql(`\copy hutong_records FROM 'rows' binary`) }))
	}

	if err != nil {
		return err
	}

	r.PostgresRate = median(hutongRates)
	r.CopyRate = median(psqlRates)
	r.PostgresOverCopy = r.PostgresRate / r.CopyRate
	sizeRow := server.DB.QueryRowContext(ctx,
		`SELECT sum(pg_total_relation_size(relid)) / $1 FROM pg_partition_tree('hutong_records')`,
		writesPerRound*recordsPerWrite)
	return sizeRow.Scan(&r.PostgresBytes)
}
