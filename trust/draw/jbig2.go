package draw

import (
	"bytes"
	"image"

	"github.com/hutong-project/hutong/trust/budget"
)

// readJBIG2 decodes the one form seen in real files (ITU-T T.88): a page that is a single
// arithmetic generic region with template 0. It returns nil for anything else.
func readJBIG2(data []byte, b *budget.Budget) image.Image {
	// These are the offsets of the two segment headers.
	const (
		pageOffset   = 13
		regionOffset = 13 + 11 + 19
	)
	if len(data) < regionOffset+11+26 ||
		string(data[:9]) != "\x97JB2\r\n\x1a\n\x01" ||
		data[pageOffset+4] != 48 ||
		data[regionOffset+4]&^1 != 38 {
		return nil
	}

	region := data[regionOffset+11:]
	width := int64(bigEndian.Uint32(region))
	height := int64(bigEndian.Uint32(region[4:]))
	regionSize := int64(bigEndian.Uint32(data[regionOffset+7:]))
	if !bytes.Equal(region[:8], data[pageOffset+11:][:8]) ||
		region[17]&^8 != 0 ||
		regionSize < 26 ||
		regionSize > int64(len(region)) ||
		width > 4096 ||
		height > 4096 ||
		len(region) > int(regionSize)+1+2*11 ||
		b.Charge(int(width*height), 5*budget.CostPerDecodedPixel) != nil {
		// Only the end-of-page and end-of-file segments may follow.
		return nil
	}

	adaptivePixel := func(i int) [2]int { return [2]int{int(int8(region[18+2*i])), int(int8(region[19+2*i]))} }
	template := [16][2]int{
		adaptivePixel(
			3,
		),
		{-1, -2},
		{0, -2},
		{1, -2},
		adaptivePixel(2),
		adaptivePixel(1),
		{-2, -1},
		{-1, -1},
		{0, -1},
		{1, -1},
		{2, -1},
		adaptivePixel(0),
		{-4, 0},
		{-3, 0},
		{-2, 0},
		{-1, 0},
	}
	img := image.NewGray(image.Rect(0, 0, int(width), int(height)))
	decoder := newMQDecoder(region[26:regionSize])
	repeatRow := 0
	for y := range int(height) {
		if region[17] == 8 {
			repeatRow ^= decoder.decodeBit(0x9b25)
		}

		for x := range int(width) {
			if repeatRow == 1 {
				img.SetGray(x, y, img.GrayAt(x, y-1))
				continue
			}

			context := 0
			for _, t := range template {
				context = context<<1 | int(img.GrayAt(x+t[0], y+t[1]).Y)
			}

			img.Pix[y*img.Stride+x] = byte(decoder.decodeBit(context))
		}
	}

	for i := range img.Pix {
		img.Pix[i]-- // 1 is black, 0 is white
	}

	return img
}

// An mqDecoder is the MQ decoder of T.88, annex E.
type mqDecoder struct {
	data             []byte
	a, c             uint32
	bitsLeft         int
	state, likelyBit [1 << 16]uint8
}

// probabilityEstimates is table E.1: the probability, and the next state after the more likely bit
// and after the less likely bit.
var probabilityEstimates = [47][3]uint32{
	{0x5601, 1, 1}, {0x3401, 2, 6}, {0x1801, 3, 9}, {0xac1, 4, 12}, {0x521, 5, 29}, {0x221, 38, 33},
	{0x5601, 7, 6}, {0x5401, 8, 14}, {0x4801, 9, 14}, {0x3801, 10, 14}, {0x3001, 11, 17}, {0x2401, 12, 18},
	{0x1c01, 13, 20}, {0x1601, 29, 21}, {0x5601, 15, 14}, {0x5401, 16, 14}, {0x5101, 17, 15}, {0x4801, 18, 16},
	{0x3801, 19, 17}, {0x3401, 20, 18}, {0x3001, 21, 19}, {0x2801, 22, 19}, {0x2401, 23, 20}, {0x2201, 24, 21},
	{0x1c01, 25, 22}, {0x1801, 26, 23}, {0x1601, 27, 24}, {0x1401, 28, 25}, {0x1201, 29, 26}, {0x1101, 30, 27},
	{0xac1, 31, 28}, {0x9c1, 32, 29}, {0x8a1, 33, 30}, {0x521, 34, 31}, {0x441, 35, 32}, {0x2a1, 36, 33},
	{0x221, 37, 34}, {0x141, 38, 35}, {0x111, 39, 36}, {0x85, 40, 37}, {0x49, 41, 38}, {0x25, 42, 39},
	{0x15, 43, 40}, {0x9, 44, 41}, {0x5, 45, 42}, {0x1, 45, 43}, {0x5601, 46, 46},
}

func newMQDecoder(data []byte) *mqDecoder {
	d := &mqDecoder{data: append(bytes.Clone(data), 0xff, 0xac), a: 0x8000}
	d.c = uint32(d.data[0]) << 16
	d.readByte()
	d.c = d.c << 7
	d.bitsLeft -= 7
	return d
}

func (d *mqDecoder) readByte() {
	switch {
	case d.data[0] != 0xff:
		d.c = d.c + uint32(d.data[1])<<8
		d.bitsLeft = 8
		d.data = d.data[1:]
	case d.data[1] > 0x8f:
		d.c += 0xff00
		d.bitsLeft = 8
	default:
		d.c = d.c + uint32(d.data[1])<<9
		d.bitsLeft = 7
		d.data = d.data[1:]
	}
}

func (d *mqDecoder) decodeBit(context int) int {
	state := d.state[context]
	bit := int(d.likelyBit[context])
	estimate := probabilityEstimates[state]
	d.a -= estimate[0]
	isUnlikely := d.a < estimate[0]
	if d.c>>16 < estimate[0] {
		isUnlikely = !isUnlikely
		d.a = estimate[0]
	} else {
		d.c -= estimate[0] << 16
		if d.a&0x8000 != 0 {
			return bit
		}
	}

	d.state[context] = uint8(estimate[1])
	if isUnlikely {
		bit = 1 - bit
		d.state[context] = uint8(estimate[2])
		if state == 0 || state == 6 || state == 14 {
			d.likelyBit[context] ^= 1
		}
	}

	for ; d.a&0x8000 == 0; d.a, d.c, d.bitsLeft = d.a<<1, d.c<<1, d.bitsLeft-1 {
		if d.bitsLeft == 0 {
			d.readByte()
		}
	}

	return bit
}
