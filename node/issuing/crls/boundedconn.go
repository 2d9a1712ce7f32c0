package crls

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/progress"
)

// Limits on all the LDAP messages of one connection, in addition to maxResponseBytes.
const (
	maxElements        = 4_096   // an entry with one CRL has 9
	maxDepth           = 6       // the CRL's value is at depth 6
	largeResponseBytes = 1 << 20 // above this, only one message is decoded at a time
)

// Parts of a BER tag (X.690, 8.1.2).
const (
	classBits      = 0xc0 // zero for a universal type
	constructedBit = 0x20
	tagNumberBits  = 0x1f // all set if the number follows in additional bytes
	sequenceTag    = 0x30
)

var errMalformedLDAP = errors.New("the response is not valid LDAP, or has too many elements")

// A boundedConn passes on only complete LDAP messages that are cheap to decode. A byte limit alone
// is not enough: go-ldap's decoder copies the content at every level of nesting, and needs a few
// hundred bytes for each two-byte element.
type boundedConn struct {
	net.Conn
	ctx                    context.Context // done when Conn is closed
	largeResponseSemaphore chan struct{}

	mu                      sync.Mutex // held during Read, which only go-ldap's reader calls
	message                 bytes.Reader
	byteCount, elementCount int // totals so far
	holdsSemaphore          bool
	refusal                 error
}

func newBoundedConn(ctx context.Context, conn net.Conn, largeResponseSemaphore chan struct{}) *boundedConn {
	return &boundedConn{Conn: conn, ctx: ctx, largeResponseSemaphore: largeResponseSemaphore}
}

func (c *boundedConn) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if err := c.ctx.Err(); err != nil {
		return 0, err
	}

	if c.message.Len() == 0 {
		if err := c.readMessage(); err != nil {
			return 0, err
		}
	}

	return c.message.Read(p)
}

// finish releases the semaphore, and returns the reason why a message was refused, or nil. The
// context must be done.
func (c *boundedConn) finish() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.releaseSemaphore()
	return c.refusal
}

// releaseSemaphore releases the semaphore if c holds it. The caller holds mu.
func (c *boundedConn) releaseSemaphore() {
	if c.holdsSemaphore {
		<-c.largeResponseSemaphore
		c.holdsSemaphore = false
	}
}

// readMessage reads and checks one message.
func (c *boundedConn) readMessage() error {
	// The previous message has been decoded. A slow server must not keep other fetches waiting.
	c.releaseSemaphore()

	var header bytes.Buffer
	tag, length, err := readBERHeader(io.TeeReader(c.Conn, &header))
	switch {
	case errors.Is(err, errMalformedLDAP), err == nil && tag != sequenceTag:
		c.refusal = errMalformedLDAP
	case err != nil:
		return err
	case length > int64(maxResponseBytes-c.byteCount):
		c.refusal = trust.Refuse(trust.TooLarge, "the response exceeds %d bytes", maxResponseBytes)
	}

	if c.refusal != nil {
		return c.refusal
	}

	message := append(header.Bytes(), make([]byte, length)...)
	if _, err := io.ReadFull(progress.FromContext(c.ctx).Reader(c.Conn), message[header.Len():]); err != nil {
		return err
	}

	if !c.isCheapToDecode(message, 1) {
		c.refusal = errMalformedLDAP
		return c.refusal
	}

	c.byteCount += len(message)
	if c.byteCount > largeResponseBytes {
		select {
		case c.largeResponseSemaphore <- struct{}{}:
			c.holdsSemaphore = true
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}

	c.message.Reset(message)
	return nil
}

// isCheapToDecode reports whether b is a series of BER elements within the limits, and counts them.
func (c *boundedConn) isCheapToDecode(b []byte, depth int) bool {
	for len(b) > 0 {
		r := bytes.NewReader(b)
		tag, length, err := readBERHeader(r)
		c.elementCount++
		malformed := err != nil || length > int64(r.Len())
		if malformed || c.elementCount > maxElements || depth > maxDepth {
			return false
		}

		b = b[len(b)-r.Len():]
		isConstructed := tag&constructedBit != 0
		if isConstructed && !c.isCheapToDecode(b[:length], depth+1) {
			return false
		}

		if !isConstructed && !isLDAPPrimitive(tag) {
			return false
		}

		b = b[length:]
	}

	return true
}

// isLDAPPrimitive reports false for the universal types that LDAP does not use. Some of them, such
// as object identifiers, grow when they are decoded.
func isLDAPPrimitive(tag byte) bool {
	const (
		boolean     = 1
		integer     = 2
		octetString = 4
		enumerated  = 10
	)
	return tag&classBits != 0 || tag == boolean || tag == integer || tag == octetString || tag == enumerated
}

// readBERHeader reads a tag of one byte and a definite length (RFC 4511, 5.1). Unlike in DER, the
// length may have leading zeros.
func readBERHeader(r io.Reader) (tag byte, length int64, err error) {
	var b [6]byte
	if _, err := io.ReadFull(r, b[:2]); err != nil {
		return 0, 0, err
	}

	tag = b[0]
	lengthBytes := int(b[1]) - 0x80 // negative in the short form, zero for an indefinite length
	switch {
	case tag&tagNumberBits == tagNumberBits, lengthBytes == 0, lengthBytes > 4:
		return 0, 0, errMalformedLDAP
	case lengthBytes < 0:
		return tag, int64(b[1]), nil
	}

	_, err = io.ReadFull(r, b[2:2+lengthBytes])
	for _, digit := range b[2 : 2+lengthBytes] {
		length = length<<8 | int64(digit)
	}

	return tag, length, err
}
