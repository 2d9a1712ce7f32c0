package route

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/limit"
)

// Memory quotas for bodies in flight, separate so that one kind cannot crowd out another: requests
// with a token, signed lists, and files to verify. One address may use a quarter of each, which
// fits the largest body of the kind, and two of the largest files.
const (
	maxTokenBodies  = 64 << 20
	maxListBodies   = 128 << 20
	maxVerifyBodies = 160 << 20
)

// ordinaryShare is the memory that an office needs for two or three sealed files at once, in bytes.
const ordinaryShare = 5 << 20

// initialCapacity is the size of a body's first buffer. A body of less than twice that size is
// allocated at once.
const initialCapacity = 4 << 10

// A BodyQuota limits the memory of bodies in flight, in total and per address. It counts allocated
// bytes, which are less than four times the bytes received. The announced length does not count, so
// announcing much and sending little blocks no one.
//
// A body that keeps moving may take any time, so a few slow clients could fill the quota for good.
// When it is full, a request therefore evicts bodies that other addresses still have in transit:
// see victims.
type BodyQuota struct {
	limit, limitPerAddress int

	mu     sync.Mutex
	used   int
	shares map[netip.Prefix]int
	moving map[*Claim]transfer // the bodies that have earned time and are still in transit
}

type transfer struct {
	setDeadline func(time.Time) error // of its reads or its writes
	begun       time.Time
}

var errEvicted = fmt.Errorf("%w: other requests needed the memory of this slow upload", consensus.ErrBusy)

// NewBodyQuota returns an unused quota. The limits are in bytes.
func NewBodyQuota(limit, limitPerAddress int) *BodyQuota {
	return &BodyQuota{
		limit:           limit,
		limitPerAddress: limitPerAddress,
		shares:          map[netip.Prefix]int{},
		moving:          map[*Claim]transfer{},
	}
}

// QuotaWithinMemory returns a quota of most bytes, of which one address may use a quarter. Where memory
// is short, the total shrinks to a sixth of GOMEMLIMIT, but never below the share of one address.
func QuotaWithinMemory(most int) *BodyQuota {
	return NewBodyQuota(max(limit.MemoryBudget(most, 6), most/4), most/4)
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
	return &Claim{quota: b, from: limit.AddressGroup(r.RemoteAddr)}
}

// A Claim is one request's share of a BodyQuota. It is not safe for concurrent use.
type Claim struct {
	quota *BodyQuota
	from  netip.Prefix

	used    int // guarded by quota.mu, like evicted
	evicted bool
}

// Add reserves n more bytes before they are allocated. It returns consensus.ErrBusy if that would
// exceed a limit.
func (c *Claim) Add(n int) error {
	b := c.quota
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.shares[c.from]+n > b.limitPerAddress {
		return fmt.Errorf("%w: other bodies from this address fill its %d bytes", consensus.ErrBusy, b.limitPerAddress)
	}

	if err := c.reserve(n); err != nil {
		return err
	}

	b.shares[c.from] += n
	c.used += n
	return nil
}

// Copy reserves n bytes for the time in which a buffer and its copy coexist. They count only towards
// the total, so the caller must not wait for anything before it calls done. It fails like Add.
func (c *Claim) Copy(n int) (done func(), _ error) {
	b := c.quota
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := c.reserve(n); err != nil {
		return nil, err
	}

	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.used -= n
	}, nil
}

// reserve adds n bytes to the total, and evicts slow transfers if necessary. The caller holds mu.
func (c *Claim) reserve(n int) error {
	b := c.quota
	if c.evicted {
		return errEvicted
	}

	victims, enough := b.victims(c.from, n)
	if !enough {
		return fmt.Errorf("%w: the bodies of other requests fill %d bytes", consensus.ErrBusy, b.limit)
	}

	for _, victim := range victims {
		_ = b.moving[victim].setDeadline(time.Now()) // its read or write returns at once, and frees the buffer
		delete(b.moving, victim)
		victim.evicted = true
		victim.release()
	}

	b.used += n
	return nil
}

// victims returns the transfers to evict so that an address can have n more bytes, and whether that
// is possible. The caller holds mu.
//
// The address with the largest share yields first. It yields if it has more than the requesting
// address would, so that a burst of large uploads cannot displace an office's ordinary file. An
// address with more than an ordinary share also yields once its transfer has lasted longer than
// ReadTimeout, so that slow clients cannot keep the largest files out either.
func (b *BodyQuota) victims(from netip.Prefix, n int) (victims []*Claim, enough bool) {
	lacking := b.used + n - b.limit
	if lacking <= 0 {
		return nil, true
	}

	for _, c := range slices.SortedFunc(maps.Keys(b.moving), func(x, y *Claim) int {
		return b.shares[y.from] - b.shares[x.from]
	}) {
		share := b.shares[c.from]
		slow := time.Since(b.moving[c].begun) > ReadTimeout
		if c.from != from && (share > b.shares[from]+n || (slow && share > ordinaryShare)) {
			victims = append(victims, c)
			if lacking -= c.used; lacking <= 0 {
				return victims, true
			}
		}
	}

	return nil, false
}

// Release returns all bytes of the claim.
func (c *Claim) Release() {
	c.quota.mu.Lock()
	defer c.quota.mu.Unlock()
	c.release()
}

// release is Release for a caller that holds mu.
func (c *Claim) release() {
	b := c.quota
	b.used -= c.used
	if b.shares[c.from] -= c.used; b.shares[c.from] == 0 {
		delete(b.shares, c.from)
	}

	c.used = 0
}

// read reads a body. The server's deadlines apply to the first api.UploadChunk, and each chunk
// renews them.
func (c *Claim) read(w http.ResponseWriter, r *http.Request, limit int64) (body []byte, err error) {
	if r.ContentLength >= 0 {
		limit = min(limit, r.ContentLength) // net/http never delivers more
	}

	in := http.MaxBytesReader(w, r.Body, limit)
	control := http.NewResponseController(w)
	upload := transfer{control.SetReadDeadline, time.Now()}
	defer func() {
		if c.endTransfer() {
			body = nil
			err = errEvicted
		}
	}()

	for earned := 0; ; {
		if chunks := len(body) / api.UploadChunkBytes; chunks > earned {
			earned = chunks
			c.extend(upload, ReadTimeout)
			_ = control.SetWriteDeadline(time.Now().Add(WriteTimeout))
		}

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

// Send writes a response that may be much larger than its request, and charges it to the claim. The
// client has WriteTimeout for each DownloadChunk. Send fails like Add, and only before it has
// written anything.
func (c *Claim) Send(w http.ResponseWriter, body []byte) error {
	if err := c.Add(len(body)); err != nil {
		return err
	}

	defer c.endTransfer()

	w.Header().Set("Content-Length", strconv.Itoa(len(body))) // so that the client notices an eviction
	download := transfer{http.NewResponseController(w).SetWriteDeadline, time.Now()}
	for chunk := range slices.Chunk(body, DownloadChunk) {
		c.extend(download, WriteTimeout)
		if _, err := w.Write(chunk); err != nil {
			break // there is no client to report to
		}
	}

	return nil
}

// extend gives a transfer the time for another chunk, and so lets others evict it. Setting a
// deadline does not block. The lock keeps it from overwriting the deadline of an eviction.
func (c *Claim) extend(t transfer, timeout time.Duration) {
	c.quota.mu.Lock()
	defer c.quota.mu.Unlock()
	if !c.evicted {
		c.quota.moving[c] = t
		_ = t.setDeadline(time.Now().Add(timeout)) // fails only without a real connection
	}
}

// endTransfer makes the claim safe from eviction, and reports whether that came too late.
func (c *Claim) endTransfer() (evicted bool) {
	c.quota.mu.Lock()
	defer c.quota.mu.Unlock()

	delete(c.quota.moving, c)
	return c.evicted
}

// grow copies body to a buffer of twice the capacity, or of limit bytes if that is little more.
// Both buffers count during the copy.
func (c *Claim) grow(body []byte, limit int) ([]byte, error) {
	capacity := max(2*cap(body), initialCapacity)
	if limit < 2*capacity {
		capacity = limit
	}

	if err := c.Add(capacity - cap(body)); err != nil {
		return nil, err
	}

	copied, err := c.Copy(cap(body))
	if err != nil {
		return nil, err
	}
	defer copied()

	return append(make([]byte, 0, capacity), body...), nil
}
