package tlcp

import (
	"encoding/binary"
	"io"
	"sync"
)

const protocolVersion = 0x0101

// Limits of a record in bytes (GB/T 38636, 6.3.3).
const (
	recordHeaderSize = 5
	maxPlaintext     = 1 << 14
	maxCiphertext    = maxPlaintext + 2048
)

// maxIgnoredRecords bounds consecutive empty records and warnings, which would otherwise keep a
// Read busy for ever.
const maxIgnoredRecords = 16

// Record types.
const (
	recordChangeCipherSpec = 20
	recordAlert            = 21
	recordHandshake        = 22
	recordApplicationData  = 23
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

// nextMACHeader returns the header of the next protected record, without its length.
func (c *halfConn) nextMACHeader(recordType byte) *macHeader {
	binary.BigEndian.PutUint64(c.header[:], c.sequence)
	c.header[8] = recordType
	c.header[9] = protocolVersion >> 8
	c.header[10] = protocolVersion & 0xff
	c.sequence++
	return &c.header
}

// appendRecords appends data to out as records.
func (c *halfConn) appendRecords(out []byte, recordType byte, data []byte) []byte {
	for len(data) > 0 {
		n := min(len(data), maxPlaintext)
		out = append(out, recordType, protocolVersion>>8, protocolVersion&0xff, 0, 0)
		start := len(out)
		if c.cipher == nil {
			out = append(out, data[:n]...)
		} else {
			out = c.cipher.encrypt(out, c.nextMACHeader(recordType), data[:n])
		}

		binary.BigEndian.PutUint16(out[start-2:], uint16(len(out)-start))
		data = data[n:]
	}

	return out
}

// A recordReader reads records. It keeps a partial record, so reading can continue after a timeout.
type recordReader struct {
	halfConn
	source    io.Reader
	buffer    []byte // grows with the records
	unparsed  []byte // the unparsed part of buffer
	plaintext []byte // the decrypted part of buffer that the application has not read
}

// fill reads until r.unparsed has n bytes. It invalidates the previous record.
func (r *recordReader) fill(n int) error {
	if len(r.unparsed) >= n {
		return nil
	}

	if len(r.buffer) < n {
		r.buffer = make([]byte, max(2*n, 2048))
	}

	bufferedLen := copy(r.buffer, r.unparsed)
	readLen, err := io.ReadAtLeast(r.source, r.buffer[bufferedLen:], n-bufferedLen)
	r.unparsed = r.buffer[:bufferedLen+readLen]
	if err == io.EOF && bufferedLen > 0 {
		return io.ErrUnexpectedEOF
	}

	return err
}

func (r *recordReader) readAnyRecord() (recordType byte, body []byte, err error) {
	if err := r.fill(recordHeaderSize); err != nil {
		return 0, nil, err
	}

	recordType = r.unparsed[0]
	bodyLen := int(binary.BigEndian.Uint16(r.unparsed[3:]))
	switch {
	case binary.BigEndian.Uint16(r.unparsed[1:]) != protocolVersion:
		return 0, nil, ErrNotTLCP
	case bodyLen > maxCiphertext:
		return 0, nil, errTooLarge
	}

	if err := r.fill(recordHeaderSize + bodyLen); err != nil {
		return 0, nil, err
	}

	body = r.unparsed[recordHeaderSize : recordHeaderSize+bodyLen]
	r.unparsed = r.unparsed[recordHeaderSize+bodyLen:]
	if r.cipher != nil {
		var ok bool
		if body, ok = r.cipher.decrypt(r.nextMACHeader(recordType), body); !ok {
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
		case recordType == wantType && recordType == recordApplicationData:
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
