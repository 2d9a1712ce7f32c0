package photo

import (
	"encoding/binary"
	"math"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// A halfSize is a JPEG at half its width and height.
type halfSize struct {
	gray
	sharp bool // the file has strong detail that is too fine for this size
}

// sharpFrom is the least coefficient that counts as strong. It is a wave of about 16 shades, far
// above a camera's noise.
const sharpFrom = 96

// decodeHalfSize decodes a JPEG to grayscale at half its width and height. It turns the 4 × 4
// lowest DCT coefficients of each 8 × 8 block into 4 × 4 pixels. This needs a sixth of the memory
// of image/jpeg and less than half the time.
//
// It supports the format that cameras write: sequential 8-bit Huffman JPEG (ITU-T T.81, SOF0 and
// SOF1) with all components in one scan. It rejects other variants as too large.
func decodeHalfSize(data []byte, b *budget.Budget) (halfSize, error) {
	p := jpegDecoder{data: data}
	for {
		marker, segment, err := p.next()
		if err != nil {
			return halfSize{}, err
		}

		switch {
		case marker == 0xdb:
			err = p.readQuantization(segment)
		case marker == 0xc4:
			err = p.readHuffman(segment)
		case marker == 0xdd && len(segment) == 2:
			p.restart = int(binary.BigEndian.Uint16(segment))
		case marker == 0xc0, marker == 0xc1:
			err = p.readFrame(segment)
		case marker > 0xc1 && marker <= 0xcf:
			return halfSize{}, trust.Refuse(
				trust.TooLarge,
				"an image this large must be a sequential JPEG, as cameras write it",
			)
		case marker == 0xda:
			if err := p.readScanHeader(segment); err != nil {
				return halfSize{}, err
			}

			return p.readScan(b)
		}

		if err != nil {
			return halfSize{}, err
		}
	}
}

// A jpegDecoder is the state of decodeHalfSize.
type jpegDecoder struct {
	data          []byte // unread input
	width, height int
	components    []component
	quantization  [4][64]int       // in zigzag order
	huffman       [8]*huffmanTable // four DC tables, then four AC tables
	restart       int              // restart interval in MCUs; 0 if none
	sharp         bool             // as in halfSize

	bits   uint64 // buffered bits, left-aligned
	have   int    // number of buffered bits
	padded int    // zero bytes supplied after the end of the input or of a restart interval
}

// A component is one channel. The first is the luminance.
type component struct {
	id, across, down int // across and down are the blocks per MCU
	table            int
	dcTable, acTable *huffmanTable
	dc               int // DC value of the previous block
}

func damaged(what string) error {
	return trust.Refuse(trust.Malformed, "the image cannot be read: %s", what)
}

// next returns the next marker and its segment.
func (p *jpegDecoder) next() (marker byte, segment []byte, err error) {
	for len(p.data) >= 2 {
		if p.data[0] != 0xff {
			return 0, nil, damaged("missing marker")
		}

		marker = p.data[1]
		if marker == 0xff { // fill bytes
			p.data = p.data[1:]
			continue
		}

		p.data = p.data[2:]
		if marker == 0xd8 {
			continue
		}

		if len(p.data) < 2 {
			break
		}

		size := int(binary.BigEndian.Uint16(p.data))
		if size < 2 || size > len(p.data) {
			break
		}

		segment = p.data[2:size]
		p.data = p.data[size:]
		return marker, segment, nil
	}

	return 0, nil, damaged("it is truncated")
}

func (p *jpegDecoder) readQuantization(s []byte) error {
	for len(s) > 0 {
		wide := int(s[0] >> 4)
		id := int(s[0] & 15)
		if wide > 1 || id > 3 || len(s) < 1+64*(1+wide) {
			return damaged("damaged quantization table")
		}

		for i := range 64 {
			p.quantization[id][i] = int(s[1+i])
			if wide == 1 {
				p.quantization[id][i] = int(binary.BigEndian.Uint16(s[1+2*i:]))
			}
		}

		s = s[1+64*(1+wide):]
	}

	return nil
}

func (p *jpegDecoder) readFrame(s []byte) error {
	if len(s) < 6 || s[0] != 8 || len(s) != 6+3*int(s[5]) || (s[5] != 1 && s[5] != 3) || p.components != nil {
		return damaged("unsupported frame format")
	}

	p.height = int(binary.BigEndian.Uint16(s[1:]))
	p.width = int(binary.BigEndian.Uint16(s[3:]))
	if p.width < 2 || p.height < 2 || p.width > MaxPhoto/p.height {
		return damaged("unsupported frame size")
	}

	for s = s[6:]; len(s) > 0; s = s[3:] {
		c := component{id: int(s[0]), across: int(s[1] >> 4), down: int(s[1] & 15), table: int(s[2])}
		if c.across < 1 || c.across > 4 || c.down < 1 || c.down > 4 || c.table > 3 {
			return damaged("unsupported frame format")
		}

		p.components = append(p.components, c)
	}

	if len(p.components) == 1 {
		// a single component is not interleaved
		p.components[0].across = 1
		p.components[0].down = 1
	}

	for _, c := range p.components {
		if c.across > p.components[0].across || c.down > p.components[0].down {
			return damaged("chroma resolution exceeds luminance resolution")
		}
	}

	return nil
}

func (p *jpegDecoder) readScanHeader(s []byte) error {
	if len(p.components) == 0 || len(s) != 4+2*len(p.components) || int(s[0]) != len(p.components) {
		return trust.Refuse(
			trust.TooLarge,
			"an image this large must have all colours in one scan, as cameras write it",
		)
	}

	for i := range p.components {
		c := &p.components[i]
		dc := s[2+2*i] >> 4
		ac := s[2+2*i] & 15
		if int(s[1+2*i]) != c.id || dc > 3 || ac > 3 || p.huffman[dc] == nil || p.huffman[4+ac] == nil {
			return damaged("a scan without its tables")
		}

		c.dcTable = p.huffman[dc]
		c.acTable = p.huffman[4+ac]
	}

	return nil
}

// maxPadded is more than fill supplies at the end of a complete scan or restart interval.
const maxPadded = 16

func (p *jpegDecoder) readScan(b *budget.Budget) (halfSize, error) {
	if err := b.Take(len(p.data), huffmanCost); err != nil {
		return halfSize{}, err
	}

	first := &p.components[0]

	// in MCUs
	wide := (p.width + 8*first.across - 1) / (8 * first.across)
	high := (p.height + 8*first.down - 1) / (8 * first.down)
	stride := wide * first.across * 4
	pixels := make([]byte, stride*high*first.down*4)
	left := p.restart
	for y := range high {
		if err := b.Take(wide*first.across*first.down*64, halfSizeCost); err != nil {
			return halfSize{}, err
		}

		for x := range wide {
			if p.restart > 0 && left == 0 {
				p.resume()
				left = p.restart
			}

			left--
			for i := range p.components {
				c := &p.components[i]
				for block := range c.across * c.down {
					if i > 0 {
						p.readBlock(c, nil)
						continue
					}

					var coefficients [16]int
					p.readBlock(c, &coefficients)
					at := ((y*c.down+block/c.across)*stride + x*c.across + block%c.across) * 4
					inverseDCT(&coefficients, pixels[at:], stride)
				}
			}
		}

		if p.padded > maxPadded {
			return halfSize{}, damaged("it is truncated")
		}
	}

	return halfSize{gray{pixels: pixels, width: stride}.crop(p.width/2, p.height/2), p.sharp}, nil
}

// resume continues after the next restart marker.
func (p *jpegDecoder) resume() {
	p.bits = 0
	p.have = 0
	for len(p.data) > 1 && (p.data[0] != 0xff || p.data[1] == 0 || p.data[1] == 0xff) {
		p.data = p.data[1:] // for good, or a file without markers would be searched again for each interval
	}

	// any other marker ends the scan
	if len(p.data) > 1 && p.data[1] >= 0xd0 && p.data[1] <= 0xd7 && p.padded <= maxPadded {
		p.data = p.data[2:]
		p.padded = 0
	}

	for i := range p.components {
		p.components[i].dc = 0
	}
}

// lowFrequency maps a zigzag index (T.81, figure 5) to a 1-based index among the 4 × 4 lowest
// coefficients, or to 0 for the others.
var lowFrequency = [64]int{
	0: 1, 1: 2, 2: 5, 3: 9, 4: 6, 5: 3, 6: 4, 7: 7, 8: 10, 9: 13, 11: 14, 12: 11, 13: 8, 17: 12, 18: 15, 24: 16,
}

// readBlock reads the coefficients of a block. It discards them if coefficients is nil.
func (p *jpegDecoder) readBlock(c *component, coefficients *[16]int) {
	c.dc += p.value(int(p.code(c.dcTable) & 15))
	if coefficients != nil {
		coefficients[0] = c.dc * p.quantization[c.table][0]
	}

	for k := 1; k < 64; k++ {
		code := p.code(c.acTable)
		skip := int(code >> 4)
		size := int(code & 15)
		if size == 0 {
			if skip != 15 {
				return
			}

			k += 15
			continue
		}

		k += skip
		value := p.value(size)
		if coefficients == nil || k >= 64 {
			continue
		}

		value *= p.quantization[c.table][k]
		if lowFrequency[k] > 0 {
			coefficients[lowFrequency[k]-1] = value
		} else if max(value, -value) >= sharpFrom {
			p.sharp = true
		}
	}
}

// fill buffers at least 32 bits. It supplies zeros after the end of the input.
func (p *jpegDecoder) fill() {
	for p.have <= 56 {
		var next byte
		switch {
		case len(p.data) > 0 && p.data[0] != 0xff:
			next = p.data[0]
			p.data = p.data[1:]
		case len(p.data) > 1 && p.data[1] == 0:
			next = 0xff
			p.data = p.data[2:]
		default:
			p.padded++
		}

		p.bits |= uint64(next) << (56 - p.have)
		p.have += 8
	}
}

func (p *jpegDecoder) take(n int) uint64 {
	taken := p.bits >> (64 - n)
	p.bits <<= n
	p.have -= n
	return taken
}

// value reads a signed number of size bits (T.81, F.2.2.1).
func (p *jpegDecoder) value(size int) int {
	if size == 0 {
		return 0
	}

	if p.have < 16 {
		p.fill()
	}

	v := int(p.take(size))
	if v < 1<<(size-1) {
		v -= 1<<size - 1
	}

	return v
}

// lookupBits is the maximum length of a code in the direct lookup table.
const lookupBits = 9

type huffmanTable struct {
	short   [1 << lookupBits]uint16 // length<<8 | value, indexed by the next bits; 0 for longer codes
	maxCode [17]int                 // the highest code of each length, or -1
	offset  [17]int                 // added to a code to index values
	values  []byte
}

func (p *jpegDecoder) readHuffman(s []byte) error {
	for len(s) > 0 {
		class := s[0] >> 4
		id := s[0] & 15
		all := 0
		if len(s) < 17 || class > 1 || id > 3 {
			return damaged("damaged Huffman table")
		}

		for _, n := range s[1:17] {
			all += int(n)
		}

		if all > 256 || len(s) < 17+all {
			return damaged("damaged Huffman table")
		}

		c := &huffmanTable{values: s[17 : 17+all]}
		code := 0
		at := 0
		for length := 1; length <= 16; length++ {
			n := int(s[length])
			c.offset[length] = at - code
			if code+n > 1<<length {
				return damaged("damaged Huffman table")
			}

			if length <= lookupBits {
				for i := range n << (lookupBits - length) {
					c.short[code<<(lookupBits-length)+i] = uint16(length<<8) |
						uint16(c.values[at+i>>(lookupBits-length)])
				}
			}

			code = code + n
			at = at + n
			c.maxCode[length] = code - 1
			if n == 0 {
				c.maxCode[length] = -1
			}

			code <<= 1
		}

		p.huffman[4*class+id] = c
		s = s[17+all:]
	}

	return nil
}

// code decodes the next Huffman symbol. An invalid code gives 0, which only garbles the image.
func (p *jpegDecoder) code(c *huffmanTable) byte {
	if p.have < 16 {
		p.fill()
	}

	if found := c.short[p.bits>>(64-lookupBits)]; found != 0 {
		p.take(int(found >> 8))
		return byte(found)
	}

	for length := lookupBits + 1; length <= 16; length++ {
		if code := int(p.bits >> (64 - length)); code <= c.maxCode[length] {
			p.take(length)
			return c.values[code+c.offset[length]]
		}
	}

	p.take(16)
	return 0
}

// cosines is the 4-point inverse DCT matrix, scaled by 4096 and indexed by frequency and position.
var cosines = func() (t [4][4]int) {
	for x := range 4 {
		t[0][x] = 2048
		for u := 1; u < 4; u++ {
			t[u][x] = int(math.Round(4096 * math.Sqrt(0.5) * math.Cos(float64((2*x+1)*u)*math.Pi/8)))
		}
	}

	return t
}()

// inverseDCT turns 4 × 4 coefficients into 4 × 4 pixels. It halves the result, because the
// coefficients come from an 8-point transform.
func inverseDCT(coefficients *[16]int, to []byte, stride int) {
	var rows [16]int
	for v := range 4 {
		w := coefficients[4*v : 4*v+4]
		if w[0]|w[1]|w[2]|w[3] == 0 {
			continue
		}

		for x := range 4 {
			rows[4*v+x] = w[0]*cosines[0][x] + w[1]*cosines[1][x] + w[2]*cosines[2][x] + w[3]*cosines[3][x]
		}
	}

	for x := range 4 {
		for y := range 4 {
			sum := rows[x]*cosines[0][y] + rows[4+x]*cosines[1][y] + rows[8+x]*cosines[2][y] + rows[12+x]*cosines[3][y]
			to[y*stride+x] = byte(min(max(sum>>25+128, 0), 255))
		}
	}
}
