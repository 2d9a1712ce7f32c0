package servers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

// StartPostgreSQL starts PostgreSQL. It does not sync its files.
func StartPostgreSQL(ctx context.Context) (*Database, error) { return startPostgreSQL(ctx, nil) }

// StartStandby starts a streaming standby of d, which must come from StartPostgreSQL.
func (d *Database) StartStandby(ctx context.Context) (*Database, error) {
	return startPostgreSQL(ctx, d)
}

// startPostgreSQL starts a standby of primary, or a new database if that is nil.
func startPostgreSQL(ctx context.Context, primary *Database) (*Database, error) {
	initdb, err := findProgram("initdb", "postgresql", "/usr/lib/postgresql/*/bin")
	if err != nil {
		return nil, err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", "hutong-postgres-")
	if err != nil {
		return nil, err
	}

	dataDir := filepath.Join(dir, "data")
	passwordFile := filepath.Join(dir, "password")
	initCmd := exec.CommandContext(
		ctx, initdb, "-D", dataDir, "-U", "hutong", "-E", "UTF8", "--no-locale", "--no-sync", "-A", "scram-sha-256",
		"--pwfile", passwordFile,
	)
	initCmd.Env = append(os.Environ(), "TZ=UTC") // for log_timezone
	if primary != nil {
		baseBackup, err := findProgram("pg_basebackup", "postgresql", "/usr/lib/postgresql/*/bin")
		if err != nil {
			return nil, errors.Join(err, os.RemoveAll(dir))
		}

		initCmd = exec.CommandContext(
			ctx, baseBackup, "-D", dataDir, "-d", primary.Address, "--write-recovery-conf", "--checkpoint=fast",
			"--no-sync",
		)
	}

	serverCmd := exec.Command(
		filepath.Join(filepath.Dir(initdb), "postgres"), "-D", dataDir, "-h", "127.0.0.1",
		"-p", strconv.Itoa(ports[0]), "-k", "", "-F", "-c", "TimeZone=Asia/Shanghai",
	)
	err = errors.Join(
		os.WriteFile(passwordFile, []byte(DatabasePassword), 0o644),
		dropRootPrivileges(dir, initCmd, serverCmd),
	)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	if err := runInitCommand(initCmd); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	d := &Database{
		Port:    ports[0],
		Address: fmt.Sprintf("postgres://hutong:%s@127.0.0.1:%d/postgres", DatabasePassword, ports[0]),
	}
	if d.DB, err = sql.Open("pgx", d.Address+"?sslmode=disable"); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	if d.server, err = startProcess(ctx, dir, serverCmd, syscall.SIGQUIT, d.DB.PingContext); err != nil {
		return nil, errors.Join(err, d.DB.Close())
	}

	return d, nil
}

// runInitCommand runs the command that creates a server's files.
func runInitCommand(cmd *exec.Cmd) error {
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("running %s: %w\n%s", filepath.Base(cmd.Path), err, output)
	}

	return nil
}
