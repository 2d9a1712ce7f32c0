package memnet

import "time"

// A Link connects a host to the other hosts. The zero value has no limit and no delay.
type Link struct {
	// BitsPerSecond limits each direction. All connections of the host share it. Zero means no
	// limit.
	BitsPerSecond int64
	// Latency is the one-way delay of this link. A path has the latencies of both its hosts.
	Latency time.Duration
}

const (
	// segmentBytes is the unit in which the connections of a link take turns.
	segmentBytes = 4 << 10
	// sendAhead is how early a connection queues its next segment. In real time, timers are too
	// coarse to keep a fast link busy otherwise.
	sendAhead = 5 * time.Millisecond
)

// A direction is the sending or the receiving half of a host's link.
type direction struct {
	byteCount int64
	busyUntil time.Time
}

// reserve queues size bytes, and returns when they will have passed.
func (d *direction) reserve(size int, bitsPerSecond int64, now time.Time) time.Time {
	d.byteCount += int64(size)
	if bitsPerSecond == 0 {
		return now
	}

	d.busyUntil = later(d.busyUntil, now).Add(time.Duration(size) * 8 * time.Second / time.Duration(bitsPerSecond))
	return d.busyUntil
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}

	return b
}

// SetLink changes the host's link, also for open connections. The link does not apply to the
// connections of the Network's own Listen and Dial, so a test can observe a slow host.
func (h *Host) SetLink(link Link) {
	h.Network.mu.Lock()
	defer h.Network.mu.Unlock()
	h.link = link
}

// Traffic returns the bytes that the host has sent and received over its link.
func (h *Host) Traffic() (sent, received int64) {
	h.Network.mu.Lock()
	defer h.Network.mu.Unlock()
	return h.sending.byteCount, h.receiving.byteCount
}

// transmit queues size bytes on the links of both hosts. It returns when the bytes will have been
// sent, and when they will arrive.
func (h *Host) transmit(to *Host, size int) (sentAt, arrivesAt time.Time) {
	h.Network.mu.Lock()
	defer h.Network.mu.Unlock()

	now := time.Now()
	sentAt = later(
		h.sending.reserve(size, h.link.BitsPerSecond, now),
		to.receiving.reserve(size, to.link.BitsPerSecond, now),
	)
	return sentAt, sentAt.Add(h.link.Latency + to.link.Latency)
}

// sendQueued moves data from the connection's queue onto the links until they are busy, and then
// schedules itself again. A write must not wait for the links instead: yamux holds a mutex while it
// waits for its writer, and a goroutine that waits for that mutex would stop the fake clock.
func (c *conn) sendQueued() {
	p := c.writePipe
	for {
		p.mu.Lock()
		size := min(len(p.queued), segmentBytes)
		p.isSending = size > 0
		p.mu.Unlock()
		if size == 0 {
			return
		}

		sentAt, arrivesAt := c.localHost.transmit(c.remoteHost, size)
		p.updateAndWake(func() { p.dispatch(size, arrivesAt) })
		if wait := time.Until(sentAt) - sendAhead; wait > 0 {
			time.AfterFunc(wait, c.sendQueued)
			return
		}
	}
}
