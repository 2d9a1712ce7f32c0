package objects

import (
	"bytes"
	"compress/flate"
	"errors"
	"io"

	"github.com/hutong-project/hutong/trust/budget"
)

// An objectStream is a decoded object stream (7.5.7).
type objectStream struct {
	data    []byte
	offsets map[int]int // in data, by object number
	err     error
}

// readFromObjectStream reads the object with the given number from an object stream.
func (f *File) readFromObjectStream(streamNumber, number int) (o Object, err error) {
	objStream := f.objectStreams[streamNumber]
	if objStream == nil {
		objStream = &objectStream{offsets: map[int]int{}}
		objStream.err = f.loadObjectStream(streamNumber, objStream)
		f.objectStreams[streamNumber] = objStream
	}

	if objStream.err != nil {
		return nil, objStream.err
	}

	offset, ok := objStream.offsets[number]
	if !ok || offset >= len(objStream.data) {
		return nil, malformedError("object %d of the PDF is not in object stream %d", number, streamNumber)
	}

	err = f.scan(objStream.data, offset, func(s *scanner) (err error) {
		s.inObjectStream = true
		o, err = s.readValue(0)
		return err
	})

	return o, err
}

func (f *File) loadObjectStream(number int, objStream *objectStream) error {
	if f.encrypted {
		return ErrEncrypted
	}

	o, err := f.loadObject(Ref{Number: number})
	if err != nil {
		return err
	}

	stream, _ := o.(Stream)
	n, hasN := asCount(stream.Dict.Get("N"))
	firstOffset, hasFirst := asCount(stream.Dict.Get("First"))
	if !hasN || !hasFirst {
		return malformedError("object %d of the PDF is not an object stream", number)
	}

	if err := f.chargeValues(n); err != nil {
		return err
	}

	if objStream.data, err = f.decodeStream(stream, f.Resolve); err != nil {
		return err
	}

	return f.scan(objStream.data, 0, func(s *scanner) error {
		s.inObjectStream = true
		for range n {
			objectNumber, offset, err := s.readPair()
			if err != nil {
				return err
			}

			objStream.offsets[objectNumber] = firstOffset + offset
		}

		return nil
	})
}

// decodeStream returns the data of a stream that has no filter or FlateDecode. resolve is applied
// to the values of its dictionary.
func (f *File) decodeStream(stream Stream, resolve func(Object) (Object, error)) ([]byte, error) {
	var values [3]Object
	for i, key := range []Name{"Length", "Filter", "DecodeParms"} {
		o, err := resolve(stream.Dict.Get(key))
		if list, ok := o.(Array); ok && len(list) == 1 {
			o, err = resolve(list[0])
		}

		if err != nil {
			return nil, err
		}

		values[i] = o
	}

	length, ok := asCount(values[0])
	if !ok || length > len(f.data)-stream.dataOffset {
		return nil, malformedError("the stream at offset %d of the PDF has an invalid length", stream.dataOffset)
	}

	data := f.data[stream.dataOffset : stream.dataOffset+length]
	if values[1] == nil {
		return data, nil
	}

	if values[1] != Object(Name("FlateDecode")) {
		return nil, malformedError(
			"the stream at offset %d of the PDF has a filter other than FlateDecode",
			stream.dataOffset,
		)
	}

	data, err := f.inflate(data, stream.dataOffset)
	if err != nil {
		return nil, err
	}

	parameters, _ := values[2].(Dict)
	if data, ok = undoPredictor(data, parameters); !ok {
		return nil, malformedError("the stream at offset %d of the PDF does not match its predictor", stream.dataOffset)
	}

	return data, nil
}

// The prices of inflating, in addition to the price of the output.
const (
	inflaterPrice     = 50 * budget.CostPerElement // its window and tables
	deflatedBytePrice = 20 * budget.CostPerByte    // a dozen bytes can require new Huffman tables and yield nothing
)

// inflate decodes zlib data. Like viewers, it ignores the checksum, which some writers omit.
func (f *File) inflate(data []byte, offset int) ([]byte, error) {
	if err := f.budget.Charge(1, inflaterPrice+budget.Work(len(data))*deflatedBytePrice); err != nil {
		return nil, err
	}

	const (
		zlibHeaderSize = 2
		chunkSize      = 32 << 10
	)
	r := flate.NewReader(bytes.NewReader(data[min(zlibHeaderSize, len(data)):]))
	var out bytes.Buffer
	for {
		n, err := io.CopyN(&out, r, chunkSize)
		if f.decodedBytes += int(n); f.decodedBytes > MaxDecodedBytes {
			return nil, tooManyError("bytes in cross-reference and object streams", MaxDecodedBytes)
		}

		switch budgetErr := f.budget.Charge(int(n), 2*budget.CostPerByte); { // inflated, and perhaps predicted
		case budgetErr != nil:
			return nil, budgetErr
		case errors.Is(err, io.EOF):
			return out.Bytes(), nil
		case err != nil:
			return nil, malformedError("the stream at offset %d of the PDF is corrupt", offset)
		}
	}
}

// undoPredictor undoes a predictor (7.4.4.4) in place. It supports only one-byte samples, since no
// others suit these streams.
func undoPredictor(data []byte, parameters Dict) ([]byte, bool) {
	parameter := func(key Name, defaultValue int) int {
		if n, ok := asCount(parameters.Get(key)); ok {
			return n
		}

		return defaultValue
	}

	const (
		none     = 1
		tiff     = 2
		firstPNG = 10
		lastPNG  = 15
	)
	predictor := parameter("Predictor", none)
	columns := parameter("Columns", 1)
	switch {
	case predictor == none:
		return data, true
	case columns == 0 || parameter("Colors", 1) != 1 || parameter("BitsPerComponent", 8) != 8:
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
