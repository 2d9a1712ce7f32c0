package tlcp

import (
	"encoding/binary"
	"io"
	"sync"
)

const version = 0x0101

// Limits of a record in bytes (GB/T 38636, 6.3.3).
const (
	headerSize    = 5
	maxPlaintext  = 1 << 14
	maxCiphertext = maxPlaintext + 2048
)

// maxIgnored bounds consecutive empty records and warnings, which would otherwise keep a Read busy
// for ever.
const maxIgnored = 16

// Record types.
const (
	recordChangeCipherSpec = 20
	recordAlert            = 21
	recordHandshake        = 22
	recordData             = 23
)

// Alert levels.
const (
	warning = 1
	fatal   = 2
)

// A direction is the state of reading or of writing. The handshake owns it first. Afterwards its
// mutex guards it.
type direction struct {
	sync.Mutex
	protection protection // nil before ChangeCipherSpec
	sequence   uint64     // cannot wrap: a record a nanosecond would need five centuries
	header     macHeader
	err        error // permanent
}

// next returns the header of the next protected record, without its length.
func (d *direction) next(kind byte) *macHeader {
	binary.BigEndian.PutUint64(d.header[:], d.sequence)
	d.header[8] = kind
	d.header[9] = version >> 8
	d.header[10] = version & 0xff
	d.sequence++
	return &d.header
}

// appendRecords appends data to out as records.
func (d *direction) appendRecords(out []byte, kind byte, data []byte) []byte {
	for len(data) > 0 {
		n := min(len(data), maxPlaintext)
		out = append(out, kind, version>>8, version&0xff, 0, 0)
		start := len(out)
		if d.protection == nil {
			out = append(out, data[:n]...)
		} else {
			out = d.protection.encrypt(out, d.next(kind), data[:n])
		}

		binary.BigEndian.PutUint16(out[start-2:], uint16(len(out)-start))
		data = data[n:]
	}

	return out
}

// A reader reads records. It keeps a partial record, so reading can continue after a timeout.
type reader struct {
	direction
	source io.Reader
	buffer []byte // grows with the records
	raw    []byte // the unparsed part of buffer
	data   []byte // the decrypted part of buffer that the application has not read
}

// fill reads until raw has n bytes. It invalidates the previous record.
func (r *reader) fill(n int) error {
	if len(r.raw) >= n {
		return nil
	}

	if len(r.buffer) < n {
		r.buffer = make([]byte, max(2*n, 2048))
	}

	have := copy(r.buffer, r.raw)
	got, err := io.ReadAtLeast(r.source, r.buffer[have:], n-have)
	r.raw = r.buffer[:have+got]
	if err == io.EOF && have > 0 {
		return io.ErrUnexpectedEOF
	}

	return err
}

func (r *reader) anyRecord() (kind byte, body []byte, err error) {
	if err := r.fill(headerSize); err != nil {
		return 0, nil, err
	}

	kind = r.raw[0]
	n := int(binary.BigEndian.Uint16(r.raw[3:]))
	switch {
	case binary.BigEndian.Uint16(r.raw[1:]) != version:
		return 0, nil, ErrNotTLCP
	case n > maxCiphertext:
		return 0, nil, errTooLarge
	}

	if err := r.fill(headerSize + n); err != nil {
		return 0, nil, err
	}

	body = r.raw[headerSize : headerSize+n]
	r.raw = r.raw[headerSize+n:]
	if r.protection != nil {
		var ok bool
		if body, ok = r.protection.open(r.next(kind), body); !ok {
			return 0, nil, errAltered
		}
	}

	if len(body) > maxPlaintext {
		return 0, nil, errTooLarge
	}

	return kind, body, nil
}

// record returns the non-empty content of the next record, which must be of the wanted type. It is
// valid until the next call.
func (r *reader) record(want byte) ([]byte, error) {
	for range maxIgnored {
		kind, body, err := r.anyRecord()
		switch {
		case err != nil:
			return nil, err
		case kind == want && len(body) > 0:
			return body, nil
		case kind == want && kind == recordData:
			continue
		case kind != recordAlert:
			return nil, errUnexpected
		case len(body) != 2:
			return nil, errMalformed
		case Alert(body[1]) == closeNotify:
			return nil, io.EOF
		case body[0] != warning:
			return nil, Alert(body[1])
		}
	}

	return nil, errUnexpected
}
