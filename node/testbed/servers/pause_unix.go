//go:build unix

package servers

import (
	"context"
	"syscall"
)

// Pause suspends PostgreSQL and the processes of its open connections, which then hang. resume may
// be called more than once.
func (d *Database) Pause(ctx context.Context) (resume func(), _ error) {
	rows, err := d.DB.QueryContext(ctx, `SELECT pid FROM pg_stat_activity`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	pids := []int{d.server.cmd.Process.Pid}
	for pid := 0; rows.Next() && rows.Scan(&pid) == nil; {
		pids = append(pids, pid)
	}

	if err := rows.Err(); err != nil {
		return nil, err
	}

	signalAll := func(signal syscall.Signal) {
		for _, pid := range pids {
			_ = syscall.Kill(pid, signal) // a connection may have been closed
		}
	}

	signalAll(syscall.SIGSTOP)
	return func() { signalAll(syscall.SIGCONT) }, nil
}
