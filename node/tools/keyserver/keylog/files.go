package keylog

import (
	"bytes"
	"crypto/hmac"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// ErrCorrupt is returned when a line or a file of the usage log was changed or removed.
var ErrCorrupt = errors.New("the key usage log is corrupt")

const (
	extentFile   = "extent"
	maxReadBytes = 1 << 30 // per file; far more than is written between two calls of Flush
)

// An extent says how much of the usage log must exist. Without it, nobody would notice a missing
// start or end.
type extent struct {
	First uint64       `json:"first"` // file number
	Last  uint64       `json:"last"`
	Size  int64        `json:"size"`  // bytes of the last file
	Check trust.Digest `json:"check"` // the check value of the line that ends at Size
}

func fileName(number uint64) string { return fmt.Sprintf("%010d.log", number) }

// initialCheckValue is the check value before the first line of a file. It binds the content to the
// name.
func initialCheckValue(name string) trust.Digest { return sm3.Sum([]byte(name)) }

// encodeLine returns a line: HMAC-SM3(prevCheckValue ‖ JSON) in hexadecimal, a space and the JSON.
func (c *Config) encodeLine(prevCheckValue trust.Digest, v any) (line []byte, checkValue trust.Digest, err error) {
	text, err := strictjson.Marshal(v)
	if err != nil {
		return nil, checkValue, err
	}

	checkValue = sm3.HMAC(c.HMACKey[:], prevCheckValue[:], text)
	return fmt.Appendf(nil, "%x %s\n", checkValue[:], text), checkValue, nil
}

// A logLine is an authenticated line of a file.
type logLine struct {
	text       []byte // JSON
	checkValue trust.Digest
	endOffset  int64 // offset after the line
}

// decodeLines returns the lines before the first one that is incomplete or not authentic.
func (c *Config) decodeLines(name string, data []byte) (lines []logLine) {
	current := logLine{checkValue: initialCheckValue(name)}
	for raw := range bytes.Lines(data) {
		hexCheckValue, rest, _ := bytes.Cut(raw, []byte(" "))
		text, complete := bytes.CutSuffix(rest, []byte("\n"))
		current = logLine{
			text,
			sm3.HMAC(c.HMACKey[:], current.checkValue[:], text),
			current.endOffset + int64(len(raw)),
		}
		if !complete || !hmac.Equal(hexCheckValue, hex.AppendEncode(nil, current.checkValue[:])) {
			break
		}

		lines = append(lines, current)
	}

	return lines
}

// readLines returns the authentic lines of a file, of which there is at least one. If
// requiredExtent is nil, the whole file must be authentic. Otherwise the file must be authentic up
// to the end of requiredExtent.
func (c *Config) readLines(name string, requiredExtent *extent) ([]logLine, error) {
	f, err := os.Open(filepath.Join(c.Dir, name))
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrCorrupt, err)
	}
	defer f.Close()

	data, err := io.ReadAll(io.LimitReader(f, maxReadBytes))
	if err != nil {
		return nil, err
	}

	lines := c.decodeLines(name, data)
	for _, l := range lines {
		endsFile := requiredExtent == nil && l.endOffset == int64(len(data))
		endsExtent := requiredExtent != nil && l.endOffset == requiredExtent.Size &&
			l.checkValue == requiredExtent.Check
		if endsFile || endsExtent {
			return lines, nil
		}
	}

	return nil, fmt.Errorf("%w: line %d of %s has been modified or is missing", ErrCorrupt, len(lines)+1, f.Name())
}

// writeSingleLineFile durably creates or replaces a file, with a single line as its content.
func (c *Config) writeSingleLineFile(name string, v any) (logLine, error) {
	data, checkValue, err := c.encodeLine(initialCheckValue(name), v)
	if err != nil {
		return logLine{}, err
	}

	return logLine{checkValue: checkValue, endOffset: int64(len(data))}, atomicfile.Replace(
		filepath.Join(c.Dir, name),
		data,
		func(string) error { return nil },
	)
}

// verifyFiles checks all files of logExtent and counts their lines.
func (c *Config) verifyFiles(logExtent extent) (lineCount uint64, err error) {
	var prevCheckValue trust.Digest
	for number := logExtent.First; number <= logExtent.Last; number++ {
		var requiredExtent *extent
		if number == logExtent.Last {
			requiredExtent = &logExtent
		}

		lines, err := c.readLines(fileName(number), requiredExtent)
		if err != nil {
			return lineCount, err
		}

		var firstEntry Entry
		if err := strictjson.Unmarshal(lines[0].text, &firstEntry); err != nil {
			return lineCount, err
		}

		if number > logExtent.First && (firstEntry.Start == nil || firstEntry.Start.Previous != prevCheckValue) {
			return lineCount, fmt.Errorf("%w: the end of %s is missing", ErrCorrupt, fileName(number-1))
		}

		prevCheckValue = lines[len(lines)-1].checkValue
		lineCount += uint64(len(lines))
	}

	return lineCount, nil
}
