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

// ErrDamaged is returned when a line or a file of the usage log was changed or removed.
var ErrDamaged = errors.New("the key usage log is damaged")

const (
	extentFile = "extent"
	maxRead    = 1 << 30 // bytes of one file; far more than is written between two calls of Flush
)

// An extent says how much of the usage log must exist. Without it, nobody would notice a missing
// start or end.
type extent struct {
	First uint64       `json:"first"` // file number
	Last  uint64       `json:"last"`
	Size  int64        `json:"size"`  // bytes of the last file
	Check trust.Digest `json:"check"` // of the line that ends there
}

func fileName(number uint64) string { return fmt.Sprintf("%010d.log", number) }

// seed is the check value before the first line of a file. It binds the content to the name.
func seed(name string) trust.Digest { return sm3.Sum([]byte(name)) }

// encode returns a line: HMAC-SM3(previous ‖ JSON) in hexadecimal, a space and the JSON.
func (c *Config) encode(previous trust.Digest, v any) (line []byte, check trust.Digest, err error) {
	text, err := strictjson.Marshal(v)
	if err != nil {
		return nil, check, err
	}

	check = sm3.HMAC(c.Key[:], previous[:], text)
	return fmt.Appendf(nil, "%x %s\n", check[:], text), check, nil
}

// A line is an authentic line of a file.
type line struct {
	text  []byte // JSON
	check trust.Digest
	end   int64 // offset after the line
}

// decode returns the lines before the first one that is incomplete or not authentic.
func (c *Config) decode(name string, data []byte) (lines []line) {
	at := line{check: seed(name)}
	for raw := range bytes.Lines(data) {
		digits, rest, _ := bytes.Cut(raw, []byte(" "))
		text, complete := bytes.CutSuffix(rest, []byte("\n"))
		at = line{text, sm3.HMAC(c.Key[:], at.check[:], text), at.end + int64(len(raw))}
		if !complete || !hmac.Equal(digits, hex.AppendEncode(nil, at.check[:])) {
			break
		}

		lines = append(lines, at)
	}

	return lines
}

// read returns at least one line. If x is nil, the whole file must be authentic. Otherwise it must
// be authentic up to the end of x.
func (c *Config) read(name string, x *extent) ([]line, error) {
	f, err := os.Open(filepath.Join(c.Dir, name))
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrDamaged, err)
	}
	defer f.Close()

	data, err := io.ReadAll(io.LimitReader(f, maxRead))
	if err != nil {
		return nil, err
	}

	lines := c.decode(name, data)
	for _, l := range lines {
		if (x == nil && l.end == int64(len(data))) || (x != nil && l.end == x.Size && l.check == x.Check) {
			return lines, nil
		}
	}

	return nil, fmt.Errorf("%w: line %d of %s is changed or missing", ErrDamaged, len(lines)+1, f.Name())
}

// create durably replaces a file by one line.
func (c *Config) create(name string, v any) (line, error) {
	data, check, err := c.encode(seed(name), v)
	if err != nil {
		return line{}, err
	}

	return line{check: check, end: int64(len(data))}, atomicfile.Replace(
		filepath.Join(c.Dir, name),
		data,
		func(string) error { return nil },
	)
}

// verify checks all files of x and counts their lines.
func (c *Config) verify(x extent) (count uint64, err error) {
	var previous trust.Digest
	for number := x.First; number <= x.Last; number++ {
		var until *extent
		if number == x.Last {
			until = &x
		}

		lines, err := c.read(fileName(number), until)
		if err != nil {
			return count, err
		}

		var first Entry
		if err := strictjson.Unmarshal(lines[0].text, &first); err != nil {
			return count, err
		}

		if number > x.First && (first.Start == nil || first.Start.Previous != previous) {
			return count, fmt.Errorf("%w: the end of %s is missing", ErrDamaged, fileName(number-1))
		}

		previous = lines[len(lines)-1].check
		count = count + uint64(len(lines))
	}

	return count, nil
}
