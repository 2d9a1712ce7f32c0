package crls

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"

	"github.com/hutong-project/hutong/trust"
)

// Limits of all LDAP messages of one connection, beside maxBytes.
const (
	maxElements = 4_096   // an entry with one CRL has 9
	maxDepth    = 6       // its value is at depth 6
	largeBytes  = 1 << 20 // above this, only one response is decoded at a time
)

// Parts of a BER tag (X.690, 8.1.2).
const (
	classBits      = 0xc0 // zero for a universal type
	constructedBit = 0x20
	numberBits     = 0x1f // all set if the number follows in further bytes
	sequenceTag    = 0x30
)

var errMalformed = errors.New("the response is not LDAP, or has too many parts")

// A boundedConn passes on only whole LDAP messages that are cheap to decode. A limit of bytes alone
// is not enough: go-ldap's decoder copies the content at every level of nesting, and needs some
// hundred bytes for each element of two.
type boundedConn struct {
	net.Conn
	ctx   context.Context // ends together with Conn
	large chan struct{}

	mu              sync.Mutex // held during Read, which only go-ldap's reader calls
	message         bytes.Reader
	bytes, elements int // so far
	holdsLarge      bool
	refusal         error
}

func newBoundedConn(ctx context.Context, conn net.Conn, large chan struct{}) *boundedConn {
	return &boundedConn{Conn: conn, ctx: ctx, large: large}
}

func (c *boundedConn) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if err := c.ctx.Err(); err != nil {
		return 0, err
	}

	if c.message.Len() == 0 {
		if err := c.next(); err != nil {
			return 0, err
		}
	}

	return c.message.Read(p)
}

// finish returns why a message was refused, or nil. The context must have ended.
func (c *boundedConn) finish() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.holdsLarge {
		<-c.large
	}

	return c.refusal
}

// next reads and checks one message.
func (c *boundedConn) next() error {
	var message bytes.Buffer
	tag, length, err := readHeader(io.TeeReader(c.Conn, &message))
	switch {
	case errors.Is(err, errMalformed), err == nil && tag != sequenceTag:
		c.refusal = errMalformed
	case err != nil:
		return err
	case length > int64(maxBytes-c.bytes):
		c.refusal = trust.Refuse(trust.TooLarge, "the response has more than %d bytes", maxBytes)
	}

	if c.refusal != nil {
		return c.refusal
	}

	whole := append(message.Bytes(), make([]byte, length)...)
	if _, err := io.ReadFull(c.Conn, whole[message.Len():]); err != nil {
		return err
	}

	if !c.cheap(whole, 1) {
		c.refusal = errMalformed
		return c.refusal
	}

	c.bytes += len(whole)
	if c.bytes > largeBytes && !c.holdsLarge {
		select {
		case c.large <- struct{}{}:
			c.holdsLarge = true
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}

	c.message.Reset(whole)
	return nil
}

// cheap reports whether b is a series of BER elements within the limits, and counts them.
func (c *boundedConn) cheap(b []byte, depth int) bool {
	for len(b) > 0 {
		r := bytes.NewReader(b)
		tag, length, err := readHeader(r)
		c.elements++
		malformed := err != nil || length > int64(r.Len())
		if malformed || c.elements > maxElements || depth > maxDepth {
			return false
		}

		b = b[len(b)-r.Len():]
		constructed := tag&constructedBit != 0
		if constructed && !c.cheap(b[:length], depth+1) {
			return false
		}

		if !constructed && !ldapPrimitive(tag) {
			return false
		}

		b = b[length:]
	}

	return true
}

// ldapPrimitive excludes the universal types that LDAP does not use. Some, such as object
// identifiers, grow when they are decoded.
func ldapPrimitive(tag byte) bool {
	const (
		boolean     = 1
		integer     = 2
		octetString = 4
		enumerated  = 10
	)
	return tag&classBits != 0 || tag == boolean || tag == integer || tag == octetString || tag == enumerated
}

// readHeader reads a tag of one byte and a definite length (RFC 4511, 5.1). Unlike in DER, the
// length may have leading zeros.
func readHeader(r io.Reader) (tag byte, length int64, err error) {
	var b [6]byte
	if _, err := io.ReadFull(r, b[:2]); err != nil {
		return 0, 0, err
	}

	tag = b[0]
	lengthBytes := int(b[1]) - 0x80 // negative in the short form, zero for an indefinite length
	switch {
	case tag&numberBits == numberBits, lengthBytes == 0, lengthBytes > 4:
		return 0, 0, errMalformed
	case lengthBytes < 0:
		return tag, int64(b[1]), nil
	}

	_, err = io.ReadFull(r, b[2:2+lengthBytes])
	for _, digit := range b[2 : 2+lengthBytes] {
		length = length<<8 | int64(digit)
	}

	return tag, length, err
}
