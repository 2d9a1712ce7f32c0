package draw

import (
	"bytes"
	"image"

	"github.com/hutong-project/hutong/trust/budget"
)

// readJBIG2 decodes the one form seen in real files (ITU-T T.88): a page that is a single
// arithmetic generic region with template 0. It returns nil for anything else.
func readJBIG2(data []byte, b *budget.Budget) image.Image {
	// offsets of the two segment headers
	const (
		page   = 13
		region = 13 + 11 + 19
	)
	if len(data) < region+11+26 ||
		string(data[:9]) != "\x97JB2\r\n\x1a\n\x01" ||
		data[page+4] != 48 ||
		data[region+4]&^1 != 38 {
		return nil
	}

	r := data[region+11:]
	w := int64(be.Uint32(r))
	h := int64(be.Uint32(r[4:]))
	size := int64(be.Uint32(data[region+7:]))
	if !bytes.Equal(r[:8], data[page+11:][:8]) ||
		r[17]&^8 != 0 ||
		size < 26 ||
		size > int64(len(r)) ||
		w > 4096 ||
		h > 4096 ||
		len(r) > int(size)+1+2*11 ||
		b.Charge(int(w*h), 5*budget.PixelDecode) != nil { // only the ends of page and file may follow
		return nil
	}

	at := func(i int) [2]int { return [2]int{int(int8(r[18+2*i])), int(int8(r[19+2*i]))} }
	template := [16][2]int{
		at(3), {-1, -2}, {0, -2}, {1, -2}, at(2), at(1), {-2, -1}, {-1, -1}, {0, -1}, {1, -1}, {2, -1}, at(0),
		{-4, 0}, {-3, 0}, {-2, 0}, {-1, 0},
	}
	m := image.NewGray(image.Rect(0, 0, int(w), int(h)))
	q := newArithmetic(r[26:size])
	same := 0
	for y := range int(h) {
		if r[17] == 8 {
			same ^= q.bit(0x9b25)
		}

		for x := range int(w) {
			if same == 1 {
				m.SetGray(x, y, m.GrayAt(x, y-1))
				continue
			}

			context := 0
			for _, t := range template {
				context = context<<1 | int(m.GrayAt(x+t[0], y+t[1]).Y)
			}

			m.Pix[y*m.Stride+x] = byte(q.bit(context))
		}
	}

	for i := range m.Pix {
		m.Pix[i]-- // 1 is black, 0 is white
	}

	return m
}

// An arithmetic is the MQ decoder of T.88, annex E.
type arithmetic struct {
	data        []byte
	a, c        uint32
	left        int
	state, more [1 << 16]uint8
}

// estimates is table E.1: the probability, and the next state after the likelier and after the
// other bit.
var estimates = [47][3]uint32{
	{0x5601, 1, 1}, {0x3401, 2, 6}, {0x1801, 3, 9}, {0xac1, 4, 12}, {0x521, 5, 29}, {0x221, 38, 33},
	{0x5601, 7, 6}, {0x5401, 8, 14}, {0x4801, 9, 14}, {0x3801, 10, 14}, {0x3001, 11, 17}, {0x2401, 12, 18},
	{0x1c01, 13, 20}, {0x1601, 29, 21}, {0x5601, 15, 14}, {0x5401, 16, 14}, {0x5101, 17, 15}, {0x4801, 18, 16},
	{0x3801, 19, 17}, {0x3401, 20, 18}, {0x3001, 21, 19}, {0x2801, 22, 19}, {0x2401, 23, 20}, {0x2201, 24, 21},
	{0x1c01, 25, 22}, {0x1801, 26, 23}, {0x1601, 27, 24}, {0x1401, 28, 25}, {0x1201, 29, 26}, {0x1101, 30, 27},
	{0xac1, 31, 28}, {0x9c1, 32, 29}, {0x8a1, 33, 30}, {0x521, 34, 31}, {0x441, 35, 32}, {0x2a1, 36, 33},
	{0x221, 37, 34}, {0x141, 38, 35}, {0x111, 39, 36}, {0x85, 40, 37}, {0x49, 41, 38}, {0x25, 42, 39},
	{0x15, 43, 40}, {0x9, 44, 41}, {0x5, 45, 42}, {0x1, 45, 43}, {0x5601, 46, 46},
}

func newArithmetic(data []byte) *arithmetic {
	q := &arithmetic{data: append(bytes.Clone(data), 0xff, 0xac), a: 0x8000}
	q.c = uint32(q.data[0]) << 16
	q.fill()
	q.c = q.c << 7
	q.left = q.left - 7
	return q
}

func (q *arithmetic) fill() {
	switch {
	case q.data[0] != 0xff:
		q.c = q.c + uint32(q.data[1])<<8
		q.left = 8
		q.data = q.data[1:]
	case q.data[1] > 0x8f:
		q.c = q.c + 0xff00
		q.left = 8
	default:
		q.c = q.c + uint32(q.data[1])<<9
		q.left = 7
		q.data = q.data[1:]
	}
}

func (q *arithmetic) bit(context int) int {
	state := q.state[context]
	bit := int(q.more[context])
	e := estimates[state]
	q.a -= e[0]
	unlikely := q.a < e[0]
	if q.c>>16 < e[0] {
		unlikely = !unlikely
		q.a = e[0]
	} else {
		q.c -= e[0] << 16
		if q.a&0x8000 != 0 {
			return bit
		}
	}

	q.state[context] = uint8(e[1])
	if unlikely {
		bit = 1 - bit
		q.state[context] = uint8(e[2])
		if state == 0 || state == 6 || state == 14 {
			q.more[context] ^= 1
		}
	}

	for ; q.a&0x8000 == 0; q.a, q.c, q.left = q.a<<1, q.c<<1, q.left-1 {
		if q.left == 0 {
			q.fill()
		}
	}

	return bit
}
