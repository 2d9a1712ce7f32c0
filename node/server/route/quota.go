package route

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"sync"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/security/access/limit"
)

// Memory quotas for bodies in flight, separate so that one kind cannot crowd out another: requests with a token, signed lists, and
// files to verify. One address may use a quarter of each, which fits the largest body of the kind while its buffer grows.
const (
	maxTokenBodies  = 64 << 20
	maxListBodies   = 128 << 20
	maxVerifyBodies = 160 << 20
)

// initialCapacity is the size of a body's first buffer. A body of less than twice that size is allocated at once.
const initialCapacity = 4 << 10

// A BodyQuota limits the memory of bodies in flight, in total and per address. It counts allocated bytes, which are less than four
// times the bytes received. The announced length does not count, so announcing much and sending little blocks no one.
type BodyQuota struct {
	limit, limitPerAddress int

	mu     sync.Mutex
	used   int
	shares map[netip.Prefix]int
}

// NewBodyQuota returns an unused quota. The limits are in bytes.
func NewBodyQuota(limit, limitPerAddress int) *BodyQuota {
	return &BodyQuota{limit: limit, limitPerAddress: limitPerAddress, shares: map[netip.Prefix]int{}}
}

// QuotaWithinMemory returns a quota of most bytes, of which one address may use a quarter. Where memory is short, the total shrinks to a
// sixth of GOMEMLIMIT, but never below the share of one address.
func QuotaWithinMemory(most int) *BodyQuota {
	return NewBodyQuota(max(limit.Memory(most, 6), most/4), most/4)
}

// Limit returns the total limit in bytes.
func (b *BodyQuota) Limit() int { return b.limit }

// Used returns the bytes that are claimed, and the number of addresses that have claimed them.
func (b *BodyQuota) Used() (bytes, addresses int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used, len(b.shares)
}

// Claim returns an empty claim for r. The caller must release it.
func (b *BodyQuota) Claim(r *http.Request) *Claim {
	return &Claim{quota: b, from: limit.Address(r.RemoteAddr)}
}

// A Claim is one request's share of a BodyQuota. It is not safe for concurrent use.
type Claim struct {
	quota *BodyQuota
	from  netip.Prefix
	used  int
}

// Add reserves n more bytes before they are allocated. It returns consensus.ErrBusy if that would exceed a limit.
func (c *Claim) Add(n int) error {
	b := c.quota
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used+n > b.limit {
		return fmt.Errorf("%w: the bodies of other requests fill %d bytes", consensus.ErrBusy, b.limit)
	}
	if b.shares[c.from]+n > b.limitPerAddress {
		return fmt.Errorf("%w: other bodies from this address fill its %d bytes", consensus.ErrBusy, b.limitPerAddress)
	}
	b.used += n
	b.shares[c.from] += n
	c.used += n
	return nil
}

// Drop returns n bytes that are no longer referenced.
func (c *Claim) Drop(n int) {
	b := c.quota
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= n
	c.used -= n
	if b.shares[c.from] -= n; b.shares[c.from] == 0 {
		delete(b.shares, c.from)
	}
}

// Release returns all bytes of the claim.
func (c *Claim) Release() { c.Drop(c.used) }

func (c *Claim) read(w http.ResponseWriter, r *http.Request, limit int64) (body []byte, err error) {
	if r.ContentLength >= 0 {
		limit = min(limit, r.ContentLength) // net/http never delivers more
	}
	in := http.MaxBytesReader(w, r.Body, limit)
	for {
		if len(body) == cap(body) {
			if body, err = c.grow(body, int(limit)+1); err != nil { // one extra byte to detect the end
				return nil, err
			}
		}
		n, err := in.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if err == io.EOF {
			return body, nil
		}
		if err != nil {
			return nil, ReadError(err)
		}
	}
}

// grow copies body to a buffer of twice the capacity, or of limit bytes if that is little more. Both buffers count during the copy.
func (c *Claim) grow(body []byte, limit int) ([]byte, error) {
	capacity := max(2*cap(body), initialCapacity)
	if limit < 2*capacity {
		capacity = limit
	}
	if err := c.Add(capacity); err != nil {
		return nil, err
	}
	grown := make([]byte, len(body), capacity)
	copy(grown, body)
	c.Drop(cap(body))
	return grown, nil
}
