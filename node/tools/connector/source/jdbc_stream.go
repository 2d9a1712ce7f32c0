package source

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
)

const (
	jdbcProtocolVersion = 2
	maxJDBCLineBytes    = 4 << 20
)

var (
	errReaderEnded   = errors.New("the JDBC reader has ended unexpectedly; check whether its Java process was killed or ran out of memory")
	errReaderGarbled = errors.New("the output of the JDBC reader is corrupt; remove any option that makes Java print messages from JAVA_TOOL_OPTIONS")
)

// writeJDBCRequest sends the address or a statement to the reader.
func writeJDBCRequest(w io.Writer, text string) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...))
	return err
}

// A jdbcStream parses the output of the JDBC reader.
//
// The JVM writes its notices and warnings to the same pipe. Those lines are skipped, and no error quotes
// them, because they may contain a password. The end mark has the number of rows, so a row cannot be
// skipped unnoticed.
type jdbcStream struct {
	lines *bufio.Scanner
	// mentionsReaderClass is set once a skipped line has named the class. That is how Java says, in any
	// language, that it cannot load the class.
	mentionsReaderClass bool
}

// A jdbcMessage is one line of the reader's output. It has exactly one member.
type jdbcMessage struct {
	Ready       int          `json:"ready"` // the version of the protocol
	IsConnected bool         `json:"connected"`
	Columns     []jdbcColumn `json:"columns"`
	Row         []string     `json:"row"`
	End         *int         `json:"end"` // the number of rows
	Error       *jdbcFailure `json:"error"`
}

type jdbcColumn struct {
	Name       string `json:"name"`
	QuotedName string `json:"quotedName"`
	TypeName   string `json:"typeName"`
	IsTime     bool   `json:"isTime"`
}

// A jdbcFailure describes an exception without its message.
type jdbcFailure struct {
	Step       string `json:"step"`
	Exception  string `json:"exception"` // the name of its class
	SQLState   string `json:"sqlState"`
	VendorCode int    `json:"vendorCode"`
}

func newJDBCStream(output io.Reader) *jdbcStream {
	lines := bufio.NewScanner(output)
	lines.Buffer(make([]byte, 64<<10), maxJDBCLineBytes)
	return &jdbcStream{lines: lines}
}

// next reads the reader's next line into message. It returns the reader's failure as an error.
func (s *jdbcStream) next(message *jdbcMessage) error {
	for s.lines.Scan() {
		line := s.lines.Bytes()
		if !bytes.HasPrefix(line, []byte(`{"`)) {
			s.mentionsReaderClass = s.mentionsReaderClass || bytes.Contains(line, []byte(jdbcReaderClass))
			continue
		}

		*message = jdbcMessage{Row: message.Row[:0]}
		if json.Unmarshal(line, message) != nil { // the error may quote the line
			return errReaderGarbled
		}

		if message.Error != nil {
			return message.Error.explain()
		}

		return nil
	}

	if errors.Is(s.lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("a row exceeds %d bytes; remove large columns from the query", maxJDBCLineBytes)
	}

	return errReaderEnded
}

// awaitReady reads the first message, which shows that Java has started the right class.
func (s *jdbcStream) awaitReady() error {
	var message jdbcMessage
	err := s.next(&message)
	switch {
	case errors.Is(err, errReaderEnded) && s.mentionsReaderClass:
		return errors.New("java cannot load the JDBC reader; add hutong-client.jar to --jdbc. It is part of each release, and deploy/java/build.sh builds it")
	case errors.Is(err, errReaderEnded):
		return errors.New("java has exited before it started the JDBC reader; check that `java -version` works for this user and shows Java 8 or later, and check JAVA_TOOL_OPTIONS")
	case err != nil:
		return err
	case message.Ready != jdbcProtocolVersion:
		return errors.New("hutong-client.jar does not match this program; use the file from the same release")
	}

	return nil
}

// awaitLogin reads the response to the address.
func (s *jdbcStream) awaitLogin() error {
	var message jdbcMessage
	if err := s.next(&message); err != nil {
		return err
	}

	if !message.IsConnected {
		return errReaderGarbled
	}

	return nil
}

// readResult reads the result of one statement, as connection.query describes. It fails unless the end
// mark arrives.
func (s *jdbcStream) readResult(onHeader func([]resultColumn) error, onRow func([][]byte) error) error {
	var message jdbcMessage
	if err := s.next(&message); err != nil {
		return err
	}

	if len(message.Columns) == 0 {
		return errReaderGarbled
	}

	columns := make([]resultColumn, len(message.Columns))
	for i, column := range message.Columns {
		columns[i] = column.toResultColumn()
	}

	if err := onHeader(columns); err != nil {
		return err
	}

	values := make([][]byte, len(columns))
	for rowCount := 0; ; rowCount++ {
		if err := s.next(&message); err != nil {
			return err
		}

		if message.End != nil && *message.End == rowCount {
			return nil
		}

		if len(message.Row) != len(values) {
			return errReaderGarbled
		}

		for i, value := range message.Row {
			values[i] = append(values[i][:0], value...)
		}

		if err := onRow(values); err != nil {
			return err
		}
	}
}

func (c jdbcColumn) toResultColumn() resultColumn {
	column := resultColumn{name: c.Name, quotedName: c.QuotedName}
	if !c.IsTime {
		return column
	}

	column.timeLayout = time.DateTime
	column.literalFormat = "{ts '%s'}"
	if strings.EqualFold(c.TypeName, "DATE") {
		// Derby refuses to compare a date with a timestamp. Oracle's DATE includes the time, and such
		// a comparison is reported not to use its index.
		column.literalFormat = "CAST({ts '%s'} AS DATE)"
	}

	return column
}

// explain says what has failed and what to do.
func (f *jdbcFailure) explain() error {
	switch {
	case f.Exception == "java.lang.OutOfMemoryError":
		return errors.New("the JDBC reader has run out of memory; raise -Xmx in JAVA_TOOL_OPTIONS")
	case f.Exception == "java.lang.NoClassDefFoundError", f.Exception == "java.lang.ClassNotFoundException":
		return errors.New("java cannot find a class that the JDBC driver needs; add the driver's other jar files to --jdbc, and check any class that the address names")
	case f.Exception == "java.lang.UnsupportedClassVersionError":
		return errors.New("the JDBC driver needs a newer version of Java; install one, or use the driver's build for this version")
	case f.Step == "zone":
		return errors.New("java does not know the time zone; pass --zone with a name such as Asia/Shanghai, or an offset such as +08:00")
	case f.Step == "times":
		return errors.New("the JDBC driver would misread the query's times, because the session or the driver is in another time zone; use a mysql:// address, or add sessionVariables=time_zone='+08:00' to the address and remove the driver's own zone options. If you pass --zone, use its offset")
	case f.Step == "driver":
		return errors.New("no JDBC driver accepts the address; add the database's driver to --jdbc, and check the form of the address and that the driver supports this version of Java")
	case f.Step == "connect":
		return fmt.Errorf("the JDBC driver cannot connect to the database (%s); check the host, the port, the user and the password in the address, and that the server is running and offers TLS with a trusted certificate for that host if the address requires it",
			f.formatCodes())
	}

	err := fmt.Errorf("the query has failed in the JDBC driver (%s); check that the server is running, and run SELECT * FROM (QUERY) q manually to see the message",
		f.formatCodes())
	return &jdbcQueryError{error: err, sqlState: f.SQLState}
}

// A jdbcQueryError is the failure of a statement.
type jdbcQueryError struct {
	error
	sqlState string // may be any text; never print it
}

var sqlStatePattern = regexp.MustCompile(`^[0-9A-Z]{5}$`)

// formatCodes returns the codes under which the vendor's manual lists the failure. A driver may put any
// text into the SQLSTATE, so only a regular one is quoted.
func (f *jdbcFailure) formatCodes() string {
	var codes []string
	if sqlStatePattern.MatchString(f.SQLState) {
		codes = append(codes, "SQLSTATE "+f.SQLState)
	}

	if f.VendorCode != 0 {
		codes = append(codes, fmt.Sprint("vendorCode ", f.VendorCode))
	}

	if len(codes) == 0 {
		return f.Exception
	}

	return strings.Join(codes, " ")
}
