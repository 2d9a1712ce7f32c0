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
func (f *File) readFromObjectStream(streamNumber, objectNumber int) (o Object, err error) {
	objStream := f.objectStreams[streamNumber]
	if objStream == nil {
		objStream = &objectStream{offsets: map[int]int{}}
		objStream.err = f.loadObjectStream(streamNumber, objStream)
		f.objectStreams[streamNumber] = objStream
	}

	if objStream.err != nil {
		return nil, objStream.err
	}

	offset, ok := objStream.offsets[objectNumber]
	if !ok || offset >= len(objStream.data) {
		return nil, malformedError("object %d of the PDF is not in object stream %d", objectNumber, streamNumber)
	}

	err = f.scan(objStream.data, offset, func(s *scanner) (err error) {
		s.inObjectStream = true
		o, err = s.readValue(0)
		return err
	})

	return o, err
}

func (f *File) loadObjectStream(streamNumber int, objStream *objectStream) error {
	if f.encrypted {
		return ErrEncrypted
	}

	o, err := f.loadObject(Ref{Number: streamNumber})
	if err != nil {
		return err
	}

	stream, _ := o.(Stream)
	objectCount, hasCount := asUnsigned(stream.Dict.Get("N"))
	firstOffset, hasFirst := asUnsigned(stream.Dict.Get("First"))
	if !hasCount || !hasFirst {
		return malformedError("object %d of the PDF is not an object stream", streamNumber)
	}

	if err := f.chargeValues(objectCount); err != nil {
		return err
	}

	if objStream.data, err = f.decodeStream(stream, f.Resolve); err != nil {
		return err
	}

	return f.scan(objStream.data, 0, func(s *scanner) error {
		s.inObjectStream = true
		for range objectCount {
			objectNumber, offset, err := s.readUnsignedPair()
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

	length, ok := asUnsigned(values[0])
	if !ok || length > len(f.data)-stream.dataOffset {
		return nil, malformedError("the stream at offset %d of the PDF has an invalid length", stream.dataOffset)
	}

	data := f.data[stream.dataOffset : stream.dataOffset+length]
	if values[1] == nil {
		return data, nil
	}

	if values[1] != Object(Name("FlateDecode")) {
		return nil, malformedError("the stream at offset %d of the PDF has a filter other than FlateDecode",
			stream.dataOffset)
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

// The costs of inflating, in addition to the cost of the output.
const (
	inflaterCost     = 50 * budget.CostPerElement // its window and tables
	deflatedByteCost = 20 * budget.CostPerByte    // a dozen bytes can require new Huffman tables and yield nothing
)

// inflate decodes zlib data. Like viewers, it ignores the checksum, which some writers omit.
func (f *File) inflate(data []byte, offset int) ([]byte, error) {
	if err := f.budget.Charge(1, inflaterCost+budget.Work(len(data))*deflatedByteCost); err != nil {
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
		if n, ok := asUnsigned(parameters.Get(key)); ok {
			return n
		}

		return defaultValue
	}

	const (
		predictorNone     = 1
		predictorTIFF     = 2
		firstPNGPredictor = 10
		lastPNGPredictor  = 15
	)
	predictor := parameter("Predictor", predictorNone)
	columns := parameter("Columns", 1)
	switch {
	case predictor == predictorNone:
		return data, true
	case columns == 0 || parameter("Colors", 1) != 1 || parameter("BitsPerComponent", 8) != 8:
		return nil, false
	case predictor == predictorTIFF:
		for i := range data {
			if i%columns != 0 {
				data[i] += data[i-1]
			}
		}

		return data, true
	case predictor < firstPNGPredictor || predictor > lastPNGPredictor || len(data)%(columns+1) != 0:
		return nil, false
	}

	out := data[:0] // stays behind the row that is being read, which is one byte longer
	for ; len(data) > 0; data = data[columns+1:] {
		filterType := data[0]
		if filterType > 4 {
			return nil, false
		}

		var left, upperLeft int
		for _, c := range data[1 : columns+1] {
			up := 0
			if len(out) >= columns {
				up = int(out[len(out)-columns])
			}

			c += byte(predictPNGSample(filterType, left, up, upperLeft))
			out = append(out, c)
			left = int(c)
			upperLeft = up
		}
	}

	return out, true
}

// predictPNGSample is PNG's filter with the given number (RFC 2083, 6).
func predictPNGSample(filterType byte, left, up, upperLeft int) int {
	if filterType < 4 {
		return [...]int{0, left, up, (left + up) / 2}[filterType]
	}

	distance := func(to int) int {
		d := left + up - upperLeft - to
		return max(d, -d)
	}

	switch {
	case distance(left) <= min(distance(up), distance(upperLeft)):
		return left
	case distance(up) <= distance(upperLeft):
		return up
	}

	return upperLeft
}
