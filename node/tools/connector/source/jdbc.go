package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// jdbcReaderClass is the class in hutong-client.jar that reads the database. Its source, in deploy/java,
// describes the protocol.
const jdbcReaderClass = "org.hutong.client.JdbcReader"

// jdbcExitTimeout exceeds the two seconds that the reader allows its driver for cancelling a statement.
const jdbcExitTimeout = 3 * time.Second

// jdbcReconnectDelay is the time after a failed connection in which no reader is started, because starting
// Java for every poll would keep a core busy. It is short, because it can delay a revocation.
const jdbcReconnectDelay = 3 * time.Second

// javaOptions precede the class path. The limit of the heap is left to JAVA_TOOL_OPTIONS, because it
// depends on the driver.
var javaOptions = []string{
	"-Xms16m",                        // the default is a share of the machine's memory
	"-XX:TieredStopAtLevel=1",        // the optimising compiler costs more time than it saves
	"-XX:-UsePerfData",               // it needs a writable /tmp, where a killed process would leave a file
	"-XX:+SuppressFatalErrorMessage", // a crash report quotes memory and exceptions, and so the password
}

// IsJDBCAddress reports whether text starts like the address of a JDBC driver.
func IsJDBCAddress(text string) bool {
	return strings.HasPrefix(strings.ToLower(strings.TrimSpace(text)), "jdbc:")
}

// A jdbcDialer starts readers. It is safe for concurrent use.
type jdbcDialer struct {
	java        string // the path of the program
	args        []string
	address     string
	lastFailure atomic.Pointer[connectFailure]

	isReplayStatementRefused atomic.Bool
}

// A connectFailure records that a reader could not connect to the database.
type connectFailure struct {
	err      error
	failedAt time.Time
}

// A jdbcConn is a Java process that holds one session.
type jdbcConn struct {
	dialer  *jdbcDialer
	process *exec.Cmd
	input   io.WriteCloser
	output  io.Closer // the pipe that stream reads
	stream  *jdbcStream
	replay  replayState // at the start of the last query
}

func newJDBCDialer(cfg DatabaseConfig) (func(context.Context) (connection, error), error) {
	if err := validateClassPath(cfg.ClassPath); err != nil {
		return nil, err
	}

	address, err := checkJDBCTransport(cfg.Address)
	if err != nil {
		return nil, err
	}

	java, err := exec.LookPath("java")
	if err != nil {
		return nil, errors.New("a jdbc: address needs Java, but there is no program java on the PATH; install Java 8 or later")
	}

	dialer := &jdbcDialer{
		java:    java,
		args:    append(slices.Clone(javaOptions), "-cp", cfg.ClassPath, jdbcReaderClass, javaZoneName(cfg.Zone)),
		address: address,
	}
	return func(ctx context.Context) (connection, error) { return dialer.dial(ctx) }, nil
}

// dial starts a reader. For jdbcReconnectDelay after a reader could not connect, it returns that error instead.
func (d *jdbcDialer) dial(ctx context.Context) (*jdbcConn, error) {
	if failure := d.lastFailure.Load(); failure != nil && time.Since(failure.failedAt) < jdbcReconnectDelay {
		return nil, failure.err
	}

	conn, err := d.startReader()
	if err != nil {
		return nil, fmt.Errorf("starting java: %w", err)
	}

	if err := conn.logIn(ctx); err != nil {
		conn.close()
		return nil, err
	}

	return conn, nil
}

// validateClassPath checks that each entry exists, because Java ignores those that do not. Its errors do not
// quote an entry, which may be part of a misplaced address.
func validateClassPath(classPath string) error {
	if classPath == "" {
		return errors.New("a jdbc: address needs the database's driver; specify its jar file with --jdbc")
	}

	for i, entry := range filepath.SplitList(classPath) {
		if filepath.Base(entry) == "*" { // it stands for the jar files of a folder
			entry = filepath.Dir(entry)
		}

		file, err := os.Open(entry)
		if err != nil {
			return fmt.Errorf("file %d of --jdbc does not exist, or this user cannot read it; specify jar files, separated by %q",
				i+1, string(filepath.ListSeparator))
		}

		_ = file.Close() // nothing was written
	}

	return nil
}

// javaZoneName returns the offset of a fixed zone, whose name means nothing to Java, or else the zone's name.
func javaZoneName(zone *time.Location) string {
	now := time.Now().In(zone)
	if startsAt, endsAt := now.ZoneBounds(); startsAt.IsZero() && endsAt.IsZero() {
		return now.Format("-07:00")
	}

	return zone.String()
}

func (d *jdbcDialer) startReader() (*jdbcConn, error) {
	process := exec.Command(d.java, d.args...)

	// These variables may hold the address, a token or a passphrase.
	process.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(strings.ToUpper(variable), "HUTONG_")
	})

	output, err := process.StdoutPipe()
	if err != nil {
		return nil, err
	}

	process.Stderr = process.Stdout // it must not reach the log; see jdbcStream
	input, err := process.StdinPipe()
	if err != nil {
		return nil, errors.Join(err, output.Close())
	}

	if err := process.Start(); err != nil {
		return nil, err
	}

	return &jdbcConn{dialer: d, process: process, input: input, output: output, stream: newJDBCStream(output)}, nil
}

// logIn waits until the reader runs, gives it the address, and waits until it has connected.
func (j *jdbcConn) logIn(ctx context.Context) error {
	defer context.AfterFunc(ctx, j.interrupt)()

	if err := j.stream.awaitReady(); err != nil {
		return err
	}

	if err := writeJDBCRequest(j.input, j.dialer.address); err != nil {
		return errReaderEnded
	}

	err := j.stream.awaitLogin()
	if err != nil && ctx.Err() == nil {
		j.dialer.lastFailure.Store(&connectFailure{err: err, failedAt: time.Now()})
	}

	return err
}

// replaceReader starts a reader in place of one that has failed.
func (j *jdbcConn) replaceReader(ctx context.Context) error {
	next, err := j.dialer.dial(ctx)
	if err != nil {
		return err
	}

	j.close()
	next.replay = j.replay
	*j = *next
	return nil
}

func (j *jdbcConn) query(
	ctx context.Context,
	statement string,
	onHeader func([]resultColumn) error,
	onRow func([][]byte) error,
) error {
	if err := j.readReplayState(ctx); err != nil {
		return err
	}

	return j.runStatement(ctx, statement, onHeader, onRow)
}

func (j *jdbcConn) lastReplayState() replayState { return j.replay }

func (j *jdbcConn) runStatement(
	ctx context.Context,
	statement string,
	onHeader func([]resultColumn) error,
	onRow func([][]byte) error,
) error {
	stopWatching := context.AfterFunc(ctx, j.interrupt)

	// The write fails only if the reader has ended, and then its output has the reason.
	_ = writeJDBCRequest(j.input, statement)
	err := j.stream.readResult(onHeader, onRow)
	if wasInterrupted := !stopWatching(); wasInterrupted {
		return ctx.Err() // the caller must not keep this connection
	}

	return err
}

// interrupt ends any read or write in progress. The end of its input makes the reader cancel its statement
// and exit.
func (j *jdbcConn) interrupt() {
	// Each call fails only if it has nothing left to do.
	_ = j.input.Close()
	_ = j.output.Close()
}

// close waits until the reader has exited, and kills it after jdbcExitTimeout. Killing it at once would
// leave a blocked statement and its session on the server.
func (j *jdbcConn) close() {
	j.interrupt()
	killTimer := time.AfterFunc(jdbcExitTimeout, func() { _ = j.process.Process.Kill() }) // it may have exited
	defer killTimer.Stop()

	_ = j.process.Wait() // the reader reports its failures in its output
}
