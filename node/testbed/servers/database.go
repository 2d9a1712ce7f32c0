package servers

import (
	"context"
	"database/sql"
	"errors"
	"os/exec"
)

// DatabasePassword is the password in the Address of every Database.
const DatabasePassword = "s3cret-of-the-database"

// A Database is a running SQL server with one empty database, in UTF-8 and in the zone +08:00.
type Database struct {
	Address    string  // for `hutong issuer sync`: a URL with the user, the password and the database
	JDBCDriver string  // the path of the jar file for a jdbc: address; otherwise empty
	DB         *sql.DB // has all privileges; nil if Go has no driver for the server
	Port       int

	server *process
	exec   func(ctx context.Context, statements string) error // used if DB is nil
}

// Exec runs SQL statements, separated by semicolons.
func (d *Database) Exec(ctx context.Context, statements string) error {
	if d.DB == nil {
		return d.exec(ctx, statements)
	}

	_, err := d.DB.ExecContext(ctx, statements)
	return err
}

// Stop stops the server abruptly and keeps its files.
func (d *Database) Stop() { d.server.terminate() }

// Start starts the server again after Stop.
func (d *Database) Start(ctx context.Context) error {
	prevCmd := d.server.cmd
	server, err := startProcess(
		ctx,
		d.server.dir,
		&exec.Cmd{Path: prevCmd.Path, Args: prevCmd.Args, Dir: prevCmd.Dir, SysProcAttr: prevCmd.SysProcAttr},
		d.server.stopSignal,
		d.server.checkReady,
	)
	if err == nil {
		d.server = server
	}

	return err
}

// Close stops the server and removes its files.
func (d *Database) Close() error {
	if d.DB == nil {
		return d.server.Close()
	}

	return errors.Join(d.DB.Close(), d.server.Close())
}
