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

// A packer encodes the blocks of one run. It interns strings that repeat, such as actions and
// clients, by giving them a number in the string table. It never interns the value of an item, so
// the length of a block does not reveal whether two entries concern the same person. The zero value
// begins a run.
type packer struct {
	stringIDs             map[string]uint64 // starting at 1
	lastLine              uint64            // the line of the last block
	blockCount, byteCount int
}

func (p *packer) isFull() bool { return p.blockCount >= maxRunBlocks || p.byteCount >= maxRunBytes }

// pack returns the block for a line, which holds the first n entries. They must come from
// Entry.appendParts.
func (p *packer) pack(line uint64, entries []Entry) (block []byte, n int) {
	if p.stringIDs == nil {
		p.stringIDs = map[string]uint64{}
	}

	block = binary.AppendUvarint(nil, p.lastLine)
	for prevTime := trust.Time(0); n < len(entries) && len(block) < targetBlockBytes; n++ {
		block = p.appendEntry(block, &entries[n], prevTime)
		prevTime = entries[n].Time
	}

	p.lastLine = line
	p.blockCount++
	p.byteCount += len(block)
	return block, n
}

func (p *packer) appendEntry(b []byte, e *Entry, prevTime trust.Time) []byte {
	b = binary.AppendVarint(b, int64(e.Time-prevTime))
	for _, s := range []string{e.Action, e.Outcome, e.Who, e.Role, e.Office} {
		b = p.appendInterned(b, s)
	}

	b = appendLiteral(b, e.Request)
	b = p.appendPrefixed(b, e.Address, strings.LastIndexByte(e.Address, ':')+1)
	countAndFlag := 2 * uint64(len(e.About))
	if e.Refused {
		countAndFlag++
	}

	b = binary.AppendUvarint(b, countAndFlag)
	for _, item := range e.About {
		b = p.appendPrefixed(b, item, strings.IndexByte(item, ':')+1)
	}

	return b
}

// appendPrefixed appends the first prefixLen bytes of s as an interned string, and the rest as a
// literal.
func (p *packer) appendPrefixed(b []byte, s string, prefixLen int) []byte {
	if prefixLen > maxPrefixBytes {
		prefixLen = 0
	}

	return appendLiteral(p.appendInterned(b, s[:prefixLen]), s[prefixLen:])
}

// appendInterned appends s as a literal on its first use in the run, and as a number after that.
func (p *packer) appendInterned(b []byte, s string) []byte {
	if n, ok := p.stringIDs[s]; ok {
		return binary.AppendUvarint(b, n)
	}

	p.stringIDs[strings.Clone(s)] = uint64(len(p.stringIDs) + 1)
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
