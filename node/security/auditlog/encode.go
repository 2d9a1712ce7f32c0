package auditlog

import (
	"encoding/binary"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

const (
	targetBlockBytes = 64 << 10 // a block accepts no more entries once it reaches this size
	maxPrefixBytes   = 64       // limits the interned prefix of an address or item
)

// A run is a sequence of blocks that share a string table. A run ends when it reaches either of
// these limits, which bound both the size of the table and how much one corrupt line can make
// unreadable.
const (
	maxRunBytes  = 1 << 20
	maxRunBlocks = 256
)

// A blockEncoder encodes the blocks of one run. It interns strings that repeat, such as actions and
// clients, by giving them a number in the string table. It never interns the value of an item, so
// the length of a block does not reveal whether two entries concern the same person. The zero value
// begins a run.
type blockEncoder struct {
	stringIDs             map[string]uint64 // starting at 1
	lastLine              uint64            // the line of the last block
	blockCount, byteCount int
}

func (be *blockEncoder) isFull() bool {
	return be.blockCount >= maxRunBlocks || be.byteCount >= maxRunBytes
}

// encodeBlock returns the block for a line, which holds the first n entries. They must come from
// Entry.appendSplitEntries.
func (be *blockEncoder) encodeBlock(lineNumber uint64, entries []Entry) (block []byte, n int) {
	if be.stringIDs == nil {
		be.stringIDs = map[string]uint64{}
	}

	block = binary.AppendUvarint(nil, be.lastLine)
	for prevTime := trust.Time(0); n < len(entries) && len(block) < targetBlockBytes; n++ {
		block = be.appendEntry(block, &entries[n], prevTime)
		prevTime = entries[n].Time
	}

	be.lastLine = lineNumber
	be.blockCount++
	be.byteCount += len(block)
	return block, n
}

func (be *blockEncoder) appendEntry(b []byte, e *Entry, prevTime trust.Time) []byte {
	b = binary.AppendVarint(b, int64(e.Time-prevTime))
	for _, s := range []string{e.Action, e.Outcome, e.Who, e.Role, e.Office} {
		b = be.appendInterned(b, s)
	}

	b = appendLiteral(b, e.Request)
	b = be.appendPrefixed(b, e.Address, strings.LastIndexByte(e.Address, ':')+1)
	countAndFlag := 2 * uint64(len(e.About))
	if e.Refused {
		countAndFlag++
	}

	b = binary.AppendUvarint(b, countAndFlag)
	for _, item := range e.About {
		b = be.appendPrefixed(b, item, strings.IndexByte(item, ':')+1)
	}

	return b
}

// appendPrefixed appends the first prefixLen bytes of s as an interned string, and the rest as a
// literal.
func (be *blockEncoder) appendPrefixed(b []byte, s string, prefixLen int) []byte {
	if prefixLen > maxPrefixBytes {
		prefixLen = 0
	}

	return appendLiteral(be.appendInterned(b, s[:prefixLen]), s[prefixLen:])
}

// appendInterned appends s as a literal on its first use in the run, and as a number after that.
func (be *blockEncoder) appendInterned(b []byte, s string) []byte {
	if n, ok := be.stringIDs[s]; ok {
		return binary.AppendUvarint(b, n)
	}

	be.stringIDs[strings.Clone(s)] = uint64(len(be.stringIDs) + 1)
	return appendLiteral(append(b, 0), s)
}

// appendLiteral appends s in full. A hexadecimal subject or digest is stored in binary, which takes
// half the space.
func appendLiteral(b []byte, s string) []byte {
	if len(s) == 2*len(trust.Digest{}) {
		if d, err := trust.ParseDigest(s); err == nil {
			return append(append(b, 0), d[:]...)
		}
	}

	return append(binary.AppendUvarint(b, uint64(len(s))+1), s...)
}
