package photo

import (
	"encoding/binary"
	"math"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// half reads a JPEG photo in gray at half its width and height: of each block of 8 × 8 pixels it unpacks the 4 × 4 coarsest of the 64 waves
// that the block is made of, and makes 4 × 4 pixels of them. That takes a sixth of the memory that the standard library needs, which only
// reads whole pictures, and less than half of its time. It reads what cameras write: sequential JPEG of 8 bits under Huffman codes (ITU-T
// T.81, SOF0 and SOF1), all components in one scan. Any other is refused as too large.
func decodeHalfSize(data []byte, b *budget.Budget) (gray, error) {
	p := jpegDecoder{data: data}
	for {
		marker, segment, err := p.next()
		if err != nil {
			return gray{}, err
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
			return gray{}, trust.Refuse(trust.TooLarge, "a picture of so many pixels is read as sequential JPEG only, the form that cameras write")
		case marker == 0xda:
			if err := p.readScanHeader(segment); err != nil {
				return gray{}, err
			}
			return p.readScan(b)
		}
		if err != nil {
			return gray{}, err
		}
	}
}

// A photoReader is a JPEG file that is being read.
type jpegDecoder struct {
	data          []byte // what is left of it
	width, height int
	components    []component
	quantization  [4][64]int       // of quantization, in the order of the file
	huffman       [8]*huffmanTable // those of mean values, then those of the other waves
	restart       int              // units between restarts; 0: none

	bits   uint64 // that were taken from data and not used yet, from the highest
	have   int    // how many
	padded int    // bytes that were not there any more
}

// A component is one channel. The first is the luminance.
type component struct {
	id, across, down int // blocks in a unit
	table            int
	dcTable, acTable *huffmanTable
	dc               int // of the block before
}

func damaged(what string) error {
	return trust.Refuse(trust.Malformed, "the picture cannot be read: %s", what)
}

// next returns the next marker and its segment.
func (p *jpegDecoder) next() (marker byte, segment []byte, err error) {
	for len(p.data) >= 2 {
		if p.data[0] != 0xff {
			return 0, nil, damaged("no marker where one belongs")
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
		segment, p.data = p.data[2:size], p.data[size:]
		return marker, segment, nil
	}
	return 0, nil, damaged("it is cut off")
}

func (p *jpegDecoder) readQuantization(s []byte) error {
	for len(s) > 0 {
		wide, id := int(s[0]>>4), int(s[0]&15)
		if wide > 1 || id > 3 || len(s) < 1+64*(1+wide) {
			return damaged("a table of quantization is damaged")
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
	if len(s) < 6 || s[0] != 8 || len(s) != 6+3*int(s[5]) || s[5] != 1 && s[5] != 3 || p.components != nil {
		return damaged("a frame of another form")
	}
	p.height, p.width = int(binary.BigEndian.Uint16(s[1:])), int(binary.BigEndian.Uint16(s[3:]))
	if p.width < 2 || p.height < 2 || p.width > MaxPhoto/p.height {
		return damaged("a frame of another size")
	}
	for s = s[6:]; len(s) > 0; s = s[3:] {
		c := component{id: int(s[0]), across: int(s[1] >> 4), down: int(s[1] & 15), table: int(s[2])}
		if c.across < 1 || c.across > 4 || c.down < 1 || c.down > 4 || c.table > 3 {
			return damaged("a frame of another form")
		}
		p.components = append(p.components, c)
	}
	if len(p.components) == 1 {
		p.components[0].across, p.components[0].down = 1, 1 // blocks of one component alone are not interleaved
	}
	for _, c := range p.components {
		if c.across > p.components[0].across || c.down > p.components[0].down {
			return damaged("colours finer than the luminance")
		}
	}
	return nil
}

func (p *jpegDecoder) readScanHeader(s []byte) error {
	if len(p.components) == 0 || len(s) != 4+2*len(p.components) || int(s[0]) != len(p.components) {
		return trust.Refuse(trust.TooLarge, "a picture of so many pixels is read with all colours in one scan only, the form that cameras write")
	}
	for i := range p.components {
		c := &p.components[i]
		means, waves := s[2+2*i]>>4, s[2+2*i]&15
		if int(s[1+2*i]) != c.id || means > 3 || waves > 3 || p.huffman[means] == nil || p.huffman[4+waves] == nil {
			return damaged("a scan without its tables")
		}
		c.dcTable, c.acTable = p.huffman[means], p.huffman[4+waves]
	}
	return nil
}

// pixelOfPhoto is the price of a pixel of the whole picture that half reads at half its size.
const halfSizeCost = 5 * budget.Look

func (p *jpegDecoder) readScan(b *budget.Budget) (gray, error) {
	first := &p.components[0]
	wide, high := (p.width+8*first.across-1)/(8*first.across), (p.height+8*first.down-1)/(8*first.down) // units
	stride := wide * first.across * 4
	shades := make([]byte, stride*high*first.down*4)
	left := p.restart
	for y := range high {
		if err := b.Take(wide*first.across*first.down*64, halfSizeCost); err != nil {
			return gray{}, err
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
					var waves [16]int
					p.readBlock(c, &waves)
					at := ((y*c.down+block/c.across)*stride + x*c.across + block%c.across) * 4
					inverseDCT(&waves, shades[at:], stride)
				}
			}
		}
		if p.padded > 16 {
			return gray{}, damaged("it is cut off")
		}
	}
	return gray{pixels: shades, width: stride, height: high * first.down * 4}.crop(p.width/2, p.height/2), nil
}

// cut returns the upper left part of a picture.
func (g gray) crop(width, height int) gray {
	for y := range height {
		copy(g.pixels[y*width:(y+1)*width], g.pixels[y*g.width:])
	}
	return gray{pixels: g.pixels[:width*height], width: width, height: height}
}

// resume goes on behind the next restart marker.
func (p *jpegDecoder) resume() {
	p.bits, p.have = 0, 0
	for i := 0; i+1 < len(p.data); i++ {
		if p.data[i] == 0xff && p.data[i+1] >= 0xd0 && p.data[i+1] <= 0xd7 {
			p.data = p.data[i+2:]
			break
		}
		if p.data[i] == 0xff && p.data[i+1] != 0 && p.data[i+1] != 0xff {
			break // another marker: the end
		}
	}
	for i := range p.components {
		p.components[i].dc = 0
	}
}

// coarse tells of each place in the order of the file where it stands among the 4 × 4 coarsest waves, plus 1; 0: it is finer (T.81, figure 5).
var lowFrequency = [64]int{
	0: 1, 1: 2, 2: 5, 3: 9, 4: 6, 5: 3, 6: 4, 7: 7, 8: 10, 9: 13, 11: 14, 12: 11, 13: 8, 17: 12, 18: 15, 24: 16,
}

// readBlock reads the waves of a block, or only passes over them.
func (p *jpegDecoder) readBlock(c *component, waves *[16]int) {
	c.dc += p.value(int(p.code(c.dcTable) & 15))
	if waves != nil {
		waves[0] = c.dc * p.quantization[c.table][0]
	}
	for k := 1; k < 64; k++ {
		code := p.code(c.acTable)
		skip, size := int(code>>4), int(code&15)
		if size == 0 {
			if skip != 15 {
				return
			}
			k += 15
			continue
		}
		k += skip
		value := p.value(size)
		if waves != nil && k < 64 && lowFrequency[k] > 0 {
			waves[lowFrequency[k]-1] = value * p.quantization[c.table][k]
		}
	}
}

// fill makes sure that there are 32 bits at least, zeros behind the end.
func (p *jpegDecoder) fill() {
	for p.have <= 56 {
		var next byte
		switch {
		case len(p.data) > 0 && p.data[0] != 0xff:
			next, p.data = p.data[0], p.data[1:]
		case len(p.data) > 1 && p.data[1] == 0:
			next, p.data = 0xff, p.data[2:]
		default:
			p.padded++
			if p.restart > 0 && len(p.data) > 1 {
				p.padded-- // a restart marker: resume passes it
			}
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

// value reads a number of so many bits; its highest tells the sign (T.81, F.2.2.1).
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

// quick is the length of the codes that are looked up in one step.
const lookupBits = 9

// codes is a table of Huffman codes.
type huffmanTable struct {
	short   [1 << lookupBits]uint16 // by the next bits: the length above 8 bits of value; 0: a longer code
	maxCode [17]int                 // the highest code of each length, or -1
	offset  [17]int                 // from a code to its value's place
	values  []byte
}

func (p *jpegDecoder) readHuffman(s []byte) error {
	for len(s) > 0 {
		class, id, all := s[0]>>4, s[0]&15, 0
		if len(s) < 17 || class > 1 || id > 3 {
			return damaged("a table of codes is damaged")
		}
		for _, n := range s[1:17] {
			all += int(n)
		}
		if all > 256 || len(s) < 17+all {
			return damaged("a table of codes is damaged")
		}
		c := &huffmanTable{values: s[17 : 17+all]}
		code, at := 0, 0
		for length := 1; length <= 16; length++ {
			n := int(s[length])
			c.offset[length] = at - code
			if code+n > 1<<length {
				return damaged("a table of codes is damaged")
			}
			if length <= lookupBits {
				for i := range n << (lookupBits - length) {
					c.short[code<<(lookupBits-length)+i] = uint16(length<<8) | uint16(c.values[at+i>>(lookupBits-length)])
				}
			}
			code, at = code+n, at+n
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

// code reads the next code's value. What is no code reads as 0, and the picture looks like it.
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

// cosines holds the inverse transform of 4 points, in 4096ths: by wave and place.
var cosines = func() (t [4][4]int) {
	for x := range 4 {
		t[0][x] = 2048
		for u := 1; u < 4; u++ {
			t[u][x] = int(math.Round(4096 * math.Sqrt(0.5) * math.Cos(float64((2*x+1)*u)*math.Pi/8)))
		}
	}
	return t
}()

// paint makes 4 × 4 pixels of the coarsest waves of a block. The transform of 8 points is twice as strong as that of 4.
func inverseDCT(waves *[16]int, to []byte, stride int) {
	var rows [16]int
	for v := range 4 {
		w := waves[4*v : 4*v+4]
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
