package netlab

import (
	"math/rand/v2"
	"sync"
	"time"
)

// A Link is how packets fare in one direction between two provinces.
type Link struct {
	Delay time.Duration
	Loss  float64 // share of packets that vanish, 0 to 1
	Cut   bool
}

// queued is how many packets may be on one way; more are lost, as in a router.
const queued = 1000

// A wire carries packets between the ends, each way as its Link says.
type wire struct {
	mu    sync.Mutex
	links map[way]Link
	lanes map[way]chan packet

	deliver func(to int, data []byte)
	closed  chan struct{}
	running sync.WaitGroup
}

type way struct{ from, to int }

type packet struct {
	data []byte
	due  time.Time
}

func newWire(deliver func(to int, data []byte)) *wire {
	return &wire{links: make(map[way]Link), lanes: make(map[way]chan packet), deliver: deliver, closed: make(chan struct{})}
}

// set changes one direction.
func (w *wire) set(from, to int, l Link) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.links[way{from, to}] = l
}

// carry takes a packet on its way. The packets of one way stay in order.
func (w *wire) carry(from, to int, data []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	key := way{from, to}
	l := w.links[key]
	if l.Cut || l.Loss > 0 && rand.Float64() < l.Loss {
		return
	}
	lane := w.lanes[key]
	if lane == nil {
		lane = make(chan packet, queued)
		w.lanes[key] = lane
		w.running.Go(func() { w.run(to, lane) })
	}
	select {
	case lane <- packet{data, time.Now().Add(l.Delay)}:
	default:
	}
}

func (w *wire) run(to int, lane chan packet) {
	for {
		select {
		case p := <-lane:
			if wait := time.Until(p.due); wait > 0 {
				timer := time.NewTimer(wait)
				select {
				case <-timer.C:
				case <-w.closed:
					timer.Stop()
					return
				}
			}
			w.deliver(to, p.data)
		case <-w.closed:
			return
		}
	}
}

func (w *wire) close() {
	close(w.closed)
	w.running.Wait()
}
