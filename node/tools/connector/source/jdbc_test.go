package source

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	readyLine   = `{"ready":2}` + "\n"
	columnsLine = `{"columns":[{"name":"a"},{"name":"b"}]}` + "\n"
	rowLine     = `{"row":["正常",""]}` + "\n"
	header      = readyLine + columnsLine
)

// readerOutputs pairs the output of a reader with its rows, or with a part of the error.
var readerOutputs = []struct{ name, output, want string }{
	{"two rows", header + rowLine + `{"row":["\u0022","b"]}` + "\n" + `{"end":2}`, `["正常" ""]["\"" "b"]`},
	{
		"notices and warnings of the JVM",
		"Picked up JAVA_TOOL_OPTIONS: SECRET\n" + header + "[0.1s][warning] SECRET\n" + rowLine + `{"end":1}`,
		`["正常" ""]`,
	},
	{"a warning that swallows a row", header + "[0.1s]" + rowLine + rowLine + `{"end":2}`, "is corrupt"},
	{"no end mark", header + rowLine, "has ended unexpectedly"},
	{"a line that is cut", header + `{"row":["SECRET`, "is corrupt"},
	{"a short row", header + `{"row":["a"]}` + "\n" + `{"end":1}`, "is corrupt"},
	{"no columns", readyLine + `{"columns":[]}` + "\n" + `{"end":0}`, "is corrupt"},
	{"a row that is too long", header + `{"row":["` + strings.Repeat("a", maxJDBCLineBytes), "a row exceeds"},
	{"a different release", `{"ready":1}`, "does not match this program"},
	{"no class", "错误: 找不到或无法加载主类 " + jdbcReaderClass + "\n", "add hutong-client.jar"},
	{"no JVM", "Unrecognized option: SECRET\n", "java has exited before"},
	{
		"an error after some rows",
		header + rowLine + `{"error":{"step":"query","sqlState":"72000","vendorCode":1555}}`,
		"the query has failed in the JDBC driver (SQLSTATE 72000 vendorCode 1555)",
	},
	{
		"a message in place of the SQLSTATE",
		readyLine + `{"error":{"step":"connect","sqlState":"SECRET","exception":"java.sql.SQLException"}}`,
		"cannot connect to the database (java.sql.SQLException)",
	},
	{"a full heap", header + `{"error":{"step":"query","exception":"java.lang.OutOfMemoryError"}}`, "raise -Xmx"},
	{
		"a driver without its other jar files",
		readyLine + `{"error":{"step":"connect","exception":"java.lang.NoClassDefFoundError"}}`,
		"add the driver's other jar files",
	},
	{
		"a driver for a later Java",
		readyLine + `{"error":{"step":"connect","exception":"java.lang.UnsupportedClassVersionError"}}`,
		"needs a newer version of Java",
	},
}

func parseReaderOutput(output string) (rows string, _ error) {
	stream := newJDBCStream(strings.NewReader(output))
	if err := stream.awaitReady(); err != nil {
		return "", err
	}

	err := stream.readResult(
		func([]resultColumn) error { return nil },
		func(values [][]byte) error {
			rows += fmt.Sprintf("%q", values)
			return nil
		},
	)

	return rows, err
}

func TestReaderOutput(t *testing.T) {
	for _, test := range readerOutputs {
		t.Run(test.name, func(t *testing.T) {
			got, err := parseReaderOutput(test.output)
			if err != nil {
				got = err.Error()
			}

			if !strings.Contains(got, test.want) || strings.Contains(got, "SECRET") {
				t.Errorf("result = %s, want %s and no password", got, test.want)
			}
		})
	}
}

func FuzzReaderOutput(f *testing.F) {
	for _, test := range readerOutputs {
		f.Add(test.output[:min(len(test.output), 1000)])
	}

	f.Fuzz(func(t *testing.T, output string) {
		if _, err := parseReaderOutput(output); err == nil && strings.Count(output, `{"`) < 3 {
			t.Errorf("%q is accepted, although it cannot have the version, the columns and the end mark", output)
		}
	})
}

func TestMissingPartsOfJDBC(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for _, test := range []struct {
		name      string
		classPath []string
		want      string
	}{
		{"no class path", nil, "specify its jar file with --jdbc"},
		{"a missing file", []string{dir, filepath.Join(dir, "SECRET")}, "file 2 of --jdbc does not exist"},
		{"an empty entry, which Java takes for the working directory", []string{dir, ""}, "file 2 of --jdbc"},
		{"no java", []string{filepath.Join(dir, "*")}, "install Java 8 or later"},
	} {
		_, err := NewDatabase(DatabaseConfig{
			Address:   "jdbc:oracle:thin:reader/SECRET@localhost:1521:licences\r\n",
			ClassPath: strings.Join(test.classPath, string(os.PathListSeparator)),
		})
		if text := fmt.Sprint(err); !strings.Contains(text, test.want) || strings.Contains(text, "SECRET") {
			t.Errorf("%s: NewDatabase() = %v, want %q and no password", test.name, err, test.want)
		}
	}
}

// A discardedInput stands for the input of a reader.
type discardedInput struct{ io.Closer }

func (discardedInput) Write(p []byte) (int, error) { return len(p), nil }

func TestNoReaderStartsSoonAfterFailedConnection(t *testing.T) {
	const refusal = `{"error":{"step":"connect"}}`
	for _, test := range []struct {
		name, output string
		pause        time.Duration
		want         string
	}{
		{"the next poll", refusal, time.Second, "cannot connect to the database"},
		{"a later poll", refusal, 3 * time.Second, "starting java"},
		{"a session that was cut off", `{"connected":true}` + "\n" + `{"error":{"step":"query"}}`, 0, "starting java"},
	} {
		synctest.Test(t, func(t *testing.T) {
			dialer := &jdbcDialer{java: filepath.Join(t.TempDir(), "missing")}
			output := strings.NewReader(readyLine + test.output)
			conn := &jdbcConn{dialer: dialer, input: discardedInput{}, stream: newJDBCStream(output)}
			if conn.logIn(t.Context()) == nil && conn.query(t.Context(), "", nil, nil) == nil {
				t.Fatalf("%s: logIn() and query() succeed, want an error", test.name)
			}

			time.Sleep(test.pause)
			if _, err := dialer.dial(t.Context()); !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%s: dial() = %v, want %q", test.name, err, test.want)
			}
		})
	}
}

func TestJavaZoneName(t *testing.T) {
	for zone, want := range map[*time.Location]string{
		trust.ChinaZone:                     "+08:00",
		time.UTC:                            "+00:00",
		trusttest.Must(ParseZone("-03:30")): "-03:30",
		trusttest.Must(ParseZone("Asia/Shanghai")):    "Asia/Shanghai",
		trusttest.Must(ParseZone("America/New_York")): "America/New_York",
	} {
		if got := javaZoneName(zone); got != want {
			t.Errorf("javaZoneName(%s) = %s, want %s", zone, got, want)
		}
	}
}
