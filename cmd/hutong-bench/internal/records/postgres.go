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

// A round has the writes of a busy node, each with the records of five seconds.
const (
	roundWrites  = 20
	writeRecords = 8192
)

// measurePostgres lets Hutong encrypt and write records, and psql copy the finished rows in binary
// form into the same, emptied table.
func (r *Report) measurePostgres(ctx context.Context, o Options, dir string) error {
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

	day := row.DayOf(trust.TimeOf(time.Now()))
	var batches [][]wire.UsageRecord
	for range roundWrites {
		batches = append(batches, randomUses(day.FirstSecond(), writeRecords))
	}

	psql := func(command string) {
		cmd := exec.CommandContext(ctx, "psql", "-X", "-c", command, server.Address)
		cmd.Dir = dir
		if out, failure := cmd.CombinedOutput(); failure != nil && err == nil {
			err = fmt.Errorf("psql: %w: %.400s", failure, out)
			if ctx.Err() != nil {
				err = ctx.Err()
			}
		}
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
				_, err = store.Write(ctx, postgres.Writer{}, row.Verdicts.Partition(day), batches[i])
			}
		}))

		psql(`\copy (SELECT * FROM hutong_records) TO 'rows' binary`)
		theirs = append(theirs, rate(func() { psql(`\copy hutong_records FROM 'rows' binary`) }))
	}

	if err != nil {
		return err
	}

	r.PostgresRate = median(ours)
	r.CopyRate = median(theirs)
	r.PostgresOverCopy = r.PostgresRate / r.CopyRate
	size := server.DB.QueryRowContext(
		ctx,
		`SELECT sum(pg_total_relation_size(relid)) / $1 FROM pg_partition_tree('hutong_records')`,
		roundWrites*writeRecords,
	)
	return size.Scan(&r.PostgresBytes)
}
