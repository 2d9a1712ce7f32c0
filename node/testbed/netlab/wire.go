package netlab

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"time"
)

// A Link describes one direction between two hosts. The zero value is a perfect link.
type Link struct {
	Delay         time.Duration
	BitsPerSecond int     // 0 means unlimited
	Loss          float64 // fraction of packets dropped, 0 to 1
	Cut           bool
}

// queueLength bounds the delayed packets of one direction. Additional packets are dropped, as in a
// router.
const queueLength = 4096

// A wire drops, delays and delivers packets.
type wire struct {
	deliver    func(to int, data []byte)
	goroutines sync.WaitGroup

	mu    sync.Mutex
	links map[[2]int]*linkState // by sender and receiver
}

type linkState struct {
	Link
	affectedPackets int       // packets dropped or delayed since Link was set
	busyUntil       time.Time // when the last rate-limited packet will have been sent
	queue           chan packet
}

type packet struct {
	data  []byte
	dueAt time.Time
}

func newWire(deliver func(to int, data []byte)) *wire {
	return &wire{deliver: deliver, links: map[[2]int]*linkState{}}
}

// linkLocked returns the state of one direction and creates it on first use. w.mu must be held.
func (w *wire) linkLocked(from, to int) *linkState {
	l := w.links[[2]int{from, to}]
	if l == nil {
		l = &linkState{queue: make(chan packet, queueLength)}
		w.links[[2]int{from, to}] = l
		w.goroutines.Go(func() {
			for p := range l.queue {
				time.Sleep(time.Until(p.dueAt))
				w.deliver(to, p.data)
			}
		})
	}

	return l
}

func (w *wire) setLink(from, to int, link Link) (affectedPackets int) {
	w.mu.Lock()
	defer w.mu.Unlock()

	l := w.linkLocked(from, to)
	affectedPackets = l.affectedPackets
	l.affectedPackets = 0
	l.Link = link
	return affectedPackets
}

// send applies the link to a packet. Packets stay in order while the link is unchanged. send does
// not retain data.
func (w *wire) send(from, to int, data []byte) {
	if !w.intercept(from, to, data) {
		w.deliver(to, data)
	}
}

// intercept reports whether it dropped or queued the packet.
func (w *wire) intercept(from, to int, data []byte) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	l := w.linkLocked(from, to)
	switch {
	case l.Cut || rand.Float64() < l.Loss:
	case l.Delay > 0 || l.BitsPerSecond > 0:
		sentAt := time.Now()
		if l.BitsPerSecond > 0 {
			sentAt = sentAt.Add(
				max(0, l.busyUntil.Sub(sentAt)) + time.Duration(len(data))*8*time.Second/time.Duration(l.BitsPerSecond),
			)
			l.busyUntil = sentAt
		}

		select {
		case l.queue <- packet{bytes.Clone(data), sentAt.Add(l.Delay)}:
		default:
		}
	default:
		return false
	}

	l.affectedPackets++
	return true
}

// close waits for the queued packets. No other method may run during or after it.
func (w *wire) close() {
	for _, l := range w.links {
		close(l.queue)
	}

	w.goroutines.Wait()
}
