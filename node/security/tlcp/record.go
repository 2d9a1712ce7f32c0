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

// maxIgnoredRecords bounds consecutive empty records and warnings, which would otherwise keep a
// Read busy for ever.
const maxIgnoredRecords = 16

// Record types.
const (
	recordChangeCipherSpec = 20
	recordAlert            = 21
	recordHandshake        = 22
	recordData             = 23
)

// Alert levels.
const (
	alertLevelWarning = 1
	alertLevelFatal   = 2
)

// A halfConn is the state of one direction of a connection, reading or writing. The handshake has
// exclusive access to it; after the handshake, the mutex guards it.
type halfConn struct {
	sync.Mutex
	cipher   recordCipher // nil before ChangeCipherSpec
	sequence uint64       // cannot wrap: that would take five centuries at one record per nanosecond
	header   macHeader
	err      error // permanent
}

// nextHeader returns the header of the next protected record, without its length.
func (c *halfConn) nextHeader(recordType byte) *macHeader {
	binary.BigEndian.PutUint64(c.header[:], c.sequence)
	c.header[8] = recordType
	c.header[9] = version >> 8
	c.header[10] = version & 0xff
	c.sequence++
	return &c.header
}

// appendRecords appends data to out as records.
func (c *halfConn) appendRecords(out []byte, recordType byte, data []byte) []byte {
	for len(data) > 0 {
		n := min(len(data), maxPlaintext)
		out = append(out, recordType, version>>8, version&0xff, 0, 0)
		start := len(out)
		if c.cipher == nil {
			out = append(out, data[:n]...)
		} else {
			out = c.cipher.encrypt(out, c.nextHeader(recordType), data[:n])
		}

		binary.BigEndian.PutUint16(out[start-2:], uint16(len(out)-start))
		data = data[n:]
	}

	return out
}

// A recordReader reads records. It keeps a partial record, so reading can continue after a timeout.
type recordReader struct {
	halfConn
	source io.Reader
	buffer []byte // grows with the records
	raw    []byte // the unparsed part of buffer
	data   []byte // the decrypted part of buffer that the application has not read
}

// fill reads until raw has n bytes. It invalidates the previous record.
func (r *recordReader) fill(n int) error {
	if len(r.raw) >= n {
		return nil
	}

	if len(r.buffer) < n {
		r.buffer = make([]byte, max(2*n, 2048))
	}

	bufferedLen := copy(r.buffer, r.raw)
	readLen, err := io.ReadAtLeast(r.source, r.buffer[bufferedLen:], n-bufferedLen)
	r.raw = r.buffer[:bufferedLen+readLen]
	if err == io.EOF && bufferedLen > 0 {
		return io.ErrUnexpectedEOF
	}

	return err
}

func (r *recordReader) readAnyRecord() (recordType byte, body []byte, err error) {
	if err := r.fill(headerSize); err != nil {
		return 0, nil, err
	}

	recordType = r.raw[0]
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
	if r.cipher != nil {
		var ok bool
		if body, ok = r.cipher.open(r.nextHeader(recordType), body); !ok {
			return 0, nil, errBadRecordMAC
		}
	}

	if len(body) > maxPlaintext {
		return 0, nil, errTooLarge
	}

	return recordType, body, nil
}

// readRecord returns the non-empty content of the next record, which must be of the wanted type.
// The content is valid until the next call.
func (r *recordReader) readRecord(wantType byte) ([]byte, error) {
	for range maxIgnoredRecords {
		recordType, body, err := r.readAnyRecord()
		switch {
		case err != nil:
			return nil, err
		case recordType == wantType && len(body) > 0:
			return body, nil
		case recordType == wantType && recordType == recordData:
			continue
		case recordType != recordAlert:
			return nil, errUnexpectedMessage
		case len(body) != 2:
			return nil, errMalformed
		case Alert(body[1]) == alertCloseNotify:
			return nil, io.EOF
		case body[0] != alertLevelWarning:
			return nil, Alert(body[1])
		}
	}

	return nil, errUnexpectedMessage
}
