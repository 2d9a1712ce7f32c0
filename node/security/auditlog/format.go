// Package auditlog is a node's tamper-evident record of who changed or looked up what.
// docs/formats/audit-log.md specifies the format.
//
// An auditor must notice a removed or changed line even if the node's administrator is responsible.
// The log is a series of files, called segments, whose lines form an SM3 hash chain, and the node
// regularly adds a segment signature: an SM2 signature over the current chain value. Entries are
// encrypted to the auditors' public keys, so a node cannot read its own log, and verification needs
// no secret. Log writes the files, Verify checks them, and Export decrypts them.
//
// A hash chain cannot reveal that its end was removed. That takes a Witness, which is evidence kept
// outside the directory that the log once reached a certain line: a copy of a segment signature (a
// checkpoint), or the key server's high-water mark. The package detects tampering but does not
// prevent it, and it cannot tell whether a running node records the truth.
package auditlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// MinRetention is the shortest retention. 网络安全法 requires six months.
const MinRetention = 180 * 24 * time.Hour

// maxLineBytes bounds a line in bytes. It is large enough for a full block that ends in the largest
// entry.
const maxLineBytes = 1 << 20

// The kinds of lines.
const (
	kindSegment   = "segment"
	kindEntries   = "entries"
	kindSignature = "signature"
	kindExpire    = "expire"
	kindStop      = "stop"
)

// A line is one link of the chain.
type line struct {
	number    uint64 // starts at 1 and continues across segments
	chainHash trust.Digest
	kind      string
	body      []byte
}

// computeChainHash returns the chain value that l must have after previous.
func (l *line) computeChainHash(previous trust.Digest) trust.Digest {
	return sm3.Sum(previous[:], encodeLineNumber(l.number), []byte(l.kind+" "), l.body)
}

func encodeLineNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func (l *line) appendTo(b []byte) []byte {
	return fmt.Appendf(b, "%d %x %s %s\n", l.number, l.chainHash[:], l.kind, l.body)
}

// parseLine accepts exactly the output of appendTo. The body aliases text.
func parseLine(text []byte) (l line, ok bool) {
	text, ok = bytes.CutSuffix(text, []byte("\n"))
	fields := bytes.SplitN(text, []byte(" "), 4)
	if !ok || len(fields) != 4 {
		return l, false
	}

	number, numberErr := strconv.ParseUint(string(fields[0]), 10, 52)
	chain, chainErr := trust.ParseDigest(string(fields[1]))
	return line{number, chain, string(fields[2]), fields[3]}, numberErr == nil && chainErr == nil && text[0] != '0'
}

// parseEntries splits the body of a line of entries into their count and the block in base64. The
// count is 0 if the body is malformed.
func parseEntries(body []byte) (count int, block []byte) {
	digits, block, ok := bytes.Cut(body, []byte(" "))
	n, err := strconv.ParseUint(string(digits), 10, 16)
	if !ok || err != nil || digits[0] == '0' {
		return 0, nil
	}

	return int(n), block
}

// A segmentHeader is the body of a segment's first line.
type segmentHeader struct {
	Log      string       `json:"log"`
	Segment  uint64       `json:"segment"`
	Time     trust.Time   `json:"time"`
	Previous trust.Digest `json:"previous,omitzero"`
	Keys     []wrappedKey `json:"keys"`

	// Start marks the first segment that a process writes. The process does not vouch for earlier
	// unsigned lines.
	Start bool `json:"start,omitzero"`
	// Found is set if the process found that the log contradicted its witnesses.
	Found FindingCode `json:"found,omitzero"`
	// Discarded is the number of bytes from an interrupted write that the process removed.
	Discarded uint64 `json:"discarded,omitzero"`
}

// A wrappedKey is the SM4 key of a segment, encrypted to one reader.
type wrappedKey struct {
	Reader trust.KeyID `json:"reader"`
	Key    []byte      `json:"key"`
}

// An expiryNotice announces the deletion of all segments with a number lower than Before.
type expiryNotice struct {
	Before uint64 `json:"before"`
}

// mustMarshal encodes one of this package's fixed types, for which JSON encoding cannot fail.
func mustMarshal(v any) []byte {
	text, err := strictjson.Marshal(v)
	if err != nil {
		panic(err)
	}

	return text
}

func segmentName(n uint64) string { return fmt.Sprintf("%012d.log", n) }

// listSegments returns the numbers of the segment files in ascending order. A missing directory has
// none.
func listSegments(dir string) (numbers []uint64, err error) {
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for _, f := range files {
		n, _ := strconv.ParseUint(strings.TrimSuffix(f.Name(), ".log"), 10, 39)
		if n > 0 && f.Name() == segmentName(n) {
			numbers = append(numbers, n)
		}
	}

	return numbers, err
}
