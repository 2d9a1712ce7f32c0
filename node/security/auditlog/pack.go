package auditlog

import (
	"encoding/binary"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

const (
	blockBytes = 64 << 10 // a block takes no further entry once it has these
	maxPrefix  = 64       // bytes of the numbered start of an address or item
)

// A run is the blocks that share a table of texts. It ends when it reaches one of these, which
// bound the table, and what one damaged line makes unreadable.
const (
	runBytes  = 1 << 20
	runBlocks = 256
)

// A packer encodes the blocks of one run. It numbers the texts that repeat, such as actions and
// clients. It never numbers the value of an item, so the length of a block does not tell whether
// two entries concern the same person. The zero value begins a run.
type packer struct {
	numbers       map[string]uint64 // from 1
	line          uint64            // of the last block
	blocks, bytes int
}

func (p *packer) full() bool { return p.blocks >= runBlocks || p.bytes >= runBytes }

// pack returns the block for a line, which holds the first n entries. They must come from
// Entry.appendParts.
func (p *packer) pack(line uint64, entries []Entry) (block []byte, n int) {
	if p.numbers == nil {
		p.numbers = map[string]uint64{}
	}

	block = binary.AppendUvarint(nil, p.line)
	for previous := trust.Time(0); n < len(entries) && len(block) < blockBytes; n++ {
		block = p.appendEntry(block, &entries[n], previous)
		previous = entries[n].Time
	}

	p.line = line
	p.blocks = p.blocks + 1
	p.bytes = p.bytes + len(block)
	return block, n
}

func (p *packer) appendEntry(b []byte, e *Entry, previous trust.Time) []byte {
	b = binary.AppendVarint(b, int64(e.Time-previous))
	for _, s := range []string{e.Action, e.Outcome, e.Who, e.Role, e.Office} {
		b = p.appendText(b, s)
	}

	b = appendValue(b, e.Request)
	b = p.appendPair(b, e.Address, strings.LastIndexByte(e.Address, ':')+1)
	shape := 2 * uint64(len(e.About))
	if e.Refused {
		shape++
	}

	b = binary.AppendUvarint(b, shape)
	for _, item := range e.About {
		b = p.appendPair(b, item, strings.IndexByte(item, ':')+1)
	}

	return b
}

// appendPair numbers the first bytes of s, and spells out the rest.
func (p *packer) appendPair(b []byte, s string, prefix int) []byte {
	if prefix > maxPrefix {
		prefix = 0
	}

	return appendValue(p.appendText(b, s[:prefix]), s[prefix:])
}

// appendText spells s out only at its first use in the run.
func (p *packer) appendText(b []byte, s string) []byte {
	if n, ok := p.numbers[s]; ok {
		return binary.AppendUvarint(b, n)
	}

	p.numbers[strings.Clone(s)] = uint64(len(p.numbers) + 1)
	return appendValue(append(b, 0), s)
}

// appendValue spells s out. A subject or digest takes half the bytes of its digits.
func appendValue(b []byte, s string) []byte {
	if len(s) == 2*len(trust.Digest{}) {
		if d, err := trust.ParseDigest(s); err == nil {
			return append(append(b, 0), d[:]...)
		}
	}

	return append(binary.AppendUvarint(b, uint64(len(s))+1), s...)
}
