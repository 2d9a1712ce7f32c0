package objects

import (
	"bytes"
	"compress/flate"
	"errors"
	"io"

	"github.com/hutong-project/hutong/trust/budget"
)

// A container is a decoded object stream (7.5.7).
type container struct {
	data    []byte
	offsets map[int]int // in data, by object number
	err     error
}

// contained reads an object from the object stream with the given number.
func (f *File) contained(stream, number int) (o Object, err error) {
	c := f.containers[stream]
	if c == nil {
		c = &container{offsets: map[int]int{}}
		c.err = f.unpack(stream, c)
		f.containers[stream] = c
	}

	if c.err != nil {
		return nil, c.err
	}

	at, ok := c.offsets[number]
	if !ok || at >= len(c.data) {
		return nil, malformed("object %d of the PDF is not in object stream %d", number, stream)
	}

	err = f.scan(c.data, at, func(s *scanner) (err error) {
		s.contained = true
		o, err = s.value(0)
		return err
	})

	return o, err
}

func (f *File) unpack(number int, c *container) error {
	if f.encrypted {
		return ErrEncrypted
	}

	o, err := f.object(Ref{Number: number})
	if err != nil {
		return err
	}

	stream, _ := o.(Stream)
	n, hasN := asCount(stream.Dict.Get("N"))
	first, hasFirst := asCount(stream.Dict.Get("First"))
	if !hasN || !hasFirst {
		return malformed("object %d of the PDF is not an object stream", number)
	}

	if err := f.spendValues(n); err != nil {
		return err
	}

	if c.data, err = f.decode(stream, f.Resolve); err != nil {
		return err
	}

	return f.scan(c.data, 0, func(s *scanner) error {
		s.contained = true
		for range n {
			object, at, err := s.pair()
			if err != nil {
				return err
			}

			c.offsets[object] = first + at
		}

		return nil
	})
}

// decode returns the data of a stream that has no filter or FlateDecode. resolve is applied to the
// values of its dictionary.
func (f *File) decode(s Stream, resolve func(Object) (Object, error)) ([]byte, error) {
	var values [3]Object
	for i, key := range []Name{"Length", "Filter", "DecodeParms"} {
		o, err := resolve(s.Dict.Get(key))
		if list, ok := o.(Array); ok && len(list) == 1 {
			o, err = resolve(list[0])
		}

		if err != nil {
			return nil, err
		}

		values[i] = o
	}

	length, ok := asCount(values[0])
	if !ok || length > len(f.data)-s.start {
		return nil, malformed("the stream at offset %d of the PDF has a wrong length", s.start)
	}

	data := f.data[s.start : s.start+length]
	if values[1] == nil {
		return data, nil
	}

	if values[1] != Object(Name("FlateDecode")) {
		return nil, malformed("the stream at offset %d of the PDF has a filter other than FlateDecode", s.start)
	}

	data, err := f.inflate(data, s.start)
	if err != nil {
		return nil, err
	}

	parameters, _ := values[2].(Dict)
	if data, ok = unpredict(data, parameters); !ok {
		return nil, malformed("the stream at offset %d of the PDF does not fit its predictor", s.start)
	}

	return data, nil
}

// The prices of inflating, besides that of the output.
const (
	inflater     = 50 * budget.Element // its window and tables
	deflatedByte = 20 * budget.Byte    // a dozen bytes can demand new Huffman tables and yield nothing
)

// inflate decodes zlib data. Like viewers, it ignores the checksum, which some writers omit.
func (f *File) inflate(data []byte, offset int) ([]byte, error) {
	if err := f.budget.Charge(1, inflater+budget.Work(len(data))*deflatedByte); err != nil {
		return nil, err
	}

	const (
		header = 2
		chunk  = 32 << 10
	)
	r := flate.NewReader(bytes.NewReader(data[min(header, len(data)):]))
	var out bytes.Buffer
	for {
		n, err := io.CopyN(&out, r, chunk)
		if f.decodedCount += int(n); f.decodedCount > MaxDecoded {
			return nil, tooMany("bytes in cross-reference and object streams", MaxDecoded)
		}

		switch spent := f.budget.Charge(int(n), 2*budget.Byte); { // inflated, and perhaps predicted
		case spent != nil:
			return nil, spent
		case errors.Is(err, io.EOF):
			return out.Bytes(), nil
		case err != nil:
			return nil, malformed("the stream at offset %d of the PDF is damaged", offset)
		}
	}
}

// unpredict undoes a predictor (7.4.4.4) in place. It knows samples of one byte, the only ones that
// suit these streams.
func unpredict(data []byte, parameters Dict) ([]byte, bool) {
	get := func(key Name, otherwise int) int {
		if n, ok := asCount(parameters.Get(key)); ok {
			return n
		}

		return otherwise
	}

	const (
		none     = 1
		tiff     = 2
		firstPNG = 10
		lastPNG  = 15
	)
	predictor := get("Predictor", none)
	columns := get("Columns", 1)
	switch {
	case predictor == none:
		return data, true
	case columns == 0 || get("Colors", 1) != 1 || get("BitsPerComponent", 8) != 8:
		return nil, false
	case predictor == tiff:
		for i := range data {
			if i%columns != 0 {
				data[i] += data[i-1]
			}
		}

		return data, true
	case predictor < firstPNG || predictor > lastPNG || len(data)%(columns+1) != 0:
		return nil, false
	}

	out := data[:0] // stays behind the row that is being read, which is one byte longer
	for ; len(data) > 0; data = data[columns+1:] {
		method := data[0]
		if method > 4 {
			return nil, false
		}

		var left, corner int
		for _, c := range data[1 : columns+1] {
			up := 0
			if len(out) >= columns {
				up = int(out[len(out)-columns])
			}

			c += byte(predict(method, left, up, corner))
			out = append(out, c)
			left = int(c)
			corner = up
		}
	}

	return out, true
}

// predict is PNG's filter with the given number (RFC 2083, 6).
func predict(method byte, left, up, corner int) int {
	if method < 4 {
		return [...]int{0, left, up, (left + up) / 2}[method]
	}

	distance := func(to int) int {
		d := left + up - corner - to
		return max(d, -d)
	}

	switch {
	case distance(left) <= min(distance(up), distance(corner)):
		return left
	case distance(up) <= distance(corner):
		return up
	}

	return corner
}
