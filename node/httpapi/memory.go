package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"sync"

	"github.com/hutong-project/hutong/consensus"
)

// What the bodies that are being read or answered may take together, by kind, so that none keeps out another: status batches
// and what else comes with a token; lists, which need none; questions, of which those that are files are large. One address may
// have a quarter, in which the largest body of the kind has room while it grows.
const (
	maxTokenBodies  = 64 << 20
	maxListBodies   = 128 << 20
	maxVerifyBodies = 160 << 20
)

// firstRoom is what a body gets before its first byte is there, or less than twice as much where that is all of it.
const firstRoom = 4 << 10

// A memory bounds the room that bodies under way take, all together and of one address. What is allocated counts, less
// than four times what has arrived, and not what is announced: who announces much and sends little keeps nobody out.
type bodyQuota struct {
	most, mostPerAddress int

	mu     sync.Mutex
	held   int
	shares map[netip.Prefix]int
}

func newBodyQuota(most, mostPerAddress int) *bodyQuota {
	return &bodyQuota{most: most, mostPerAddress: mostPerAddress, shares: map[netip.Prefix]int{}}
}

// claim returns what r holds of it: nothing yet. Who asks for it releases it.
func (b *bodyQuota) claim(r *http.Request) *claim {
	return &claim{memory: b, from: callerOf(r.RemoteAddr)}
}

// A claim is what one request holds of a memory. It is for one goroutine.
type claim struct {
	memory *bodyQuota
	from   netip.Prefix
	held   int
}

// add holds n bytes more; it is called before they are allocated. Beyond a bound it holds nothing more and returns
// consensus.ErrBusy.
func (c *claim) add(n int) error {
	b := c.memory
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.held+n > b.most {
		return fmt.Errorf("%w: the bodies of other requests fill %d bytes", consensus.ErrBusy, b.most)
	}
	if b.shares[c.from]+n > b.mostPerAddress {
		return fmt.Errorf("%w: other bodies from this address fill its %d bytes", consensus.ErrBusy, b.mostPerAddress)
	}
	b.held += n
	b.shares[c.from] += n
	c.held += n
	return nil
}

// drop gives n bytes back, which nothing refers to any more.
func (c *claim) drop(n int) {
	b := c.memory
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held -= n
	c.held -= n
	if b.shares[c.from] -= n; b.shares[c.from] == 0 {
		delete(b.shares, c.from)
	}
}

func (c *claim) release() { c.drop(c.held) }

func (c *claim) read(w http.ResponseWriter, r *http.Request, limit int64) (body []byte, err error) {
	if r.ContentLength >= 0 {
		limit = min(limit, r.ContentLength) // more than is announced never comes
	}
	in := http.MaxBytesReader(w, r.Body, limit)
	for {
		if len(body) == cap(body) {
			if body, err = c.grow(body, int(limit)+1); err != nil { // one more byte, to see the end
				return nil, err
			}
		}
		n, err := in.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if err == io.EOF {
			return body, nil
		}
		if err != nil {
			return nil, readError(err)
		}
	}
}

// grow returns a copy of body with twice the room, or with the most that is needed where that is hardly more. Both are held
// while there are two.
func (c *claim) grow(body []byte, most int) ([]byte, error) {
	room := max(2*cap(body), firstRoom)
	if most < 2*room {
		room = most
	}
	if err := c.add(room); err != nil {
		return nil, err
	}
	grown := make([]byte, len(body), room)
	copy(grown, body)
	c.drop(cap(body))
	return grown, nil
}
