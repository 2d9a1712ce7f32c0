package netlab

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"time"
)

// A Link describes one direction between two hosts. The zero value is a perfect link.
type Link struct {
	Delay time.Duration
	Rate  int     // bits per second; 0 means unlimited
	Loss  float64 // fraction of packets dropped, 0 to 1
	Cut   bool
}

// queueLength bounds the delayed packets of one direction. Further packets are dropped, as in a router.
const queueLength = 4096

// A wire drops, delays and delivers packets.
type wire struct {
	deliver func(to int, data []byte)
	running sync.WaitGroup

	mu    sync.Mutex
	lanes map[[2]int]*lane // by sender and receiver
}

type lane struct {
	Link
	affected int       // packets dropped or delayed since Link was set
	free     time.Time // when the last rate-limited packet has been sent
	queue    chan packet
}

type packet struct {
	data []byte
	due  time.Time
}

func newWire(deliver func(to int, data []byte)) *wire {
	return &wire{deliver: deliver, lanes: map[[2]int]*lane{}}
}

// lane returns a direction and creates it on first use. w.mu must be held.
func (w *wire) lane(from, to int) *lane {
	l := w.lanes[[2]int{from, to}]
	if l == nil {
		l = &lane{queue: make(chan packet, queueLength)}
		w.lanes[[2]int{from, to}] = l
		w.running.Go(func() {
			for p := range l.queue {
				time.Sleep(time.Until(p.due))
				w.deliver(to, p.data)
			}
		})
	}

	return l
}

func (w *wire) set(from, to int, link Link) (affected int) {
	w.mu.Lock()
	defer w.mu.Unlock()

	l := w.lane(from, to)
	affected = l.affected
	l.affected = 0
	l.Link = link
	return affected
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

	l := w.lane(from, to)
	switch {
	case l.Cut || rand.Float64() < l.Loss:
	case l.Delay > 0 || l.Rate > 0:
		sent := time.Now()
		if l.Rate > 0 {
			sent = sent.Add(max(0, l.free.Sub(sent)) + time.Duration(len(data))*8*time.Second/time.Duration(l.Rate))
			l.free = sent
		}

		select {
		case l.queue <- packet{bytes.Clone(data), sent.Add(l.Delay)}:
		default:
		}
	default:
		return false
	}

	l.affected++
	return true
}

// close waits for the queued packets. No other method may run during or after it.
func (w *wire) close() {
	for _, l := range w.lanes {
		close(l.queue)
	}

	w.running.Wait()
}
