package trusttest

import (
	"encoding/binary"
	"math/rand/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Listings returns count events like those of a connector's first load, of 65 bytes each. They took effect
// at random times in the 1,000 days before now, and expire on random days of the next 3,000. The same
// arguments give the same events.
func Listings(seed uint64, count int, now trust.Time) []statuslog.Event {
	random := rand.New(rand.NewPCG(seed, 0))
	events := make([]statuslog.Event, count)
	for i := range events {
		events[i] = statuslog.Event{
			Kind:             statuslog.KindCredential,
			Subject:          statuslog.HandleSubject(binary.BigEndian.AppendUint64(make([]byte, 8), random.Uint64())),
			Status:           statuslog.StatusValid,
			Effective:        now - trust.Time(random.IntN(1000*int(Day))),
			Expires:          now + trust.Time(1+random.IntN(3000))*Day,
			SourceStatusCode: "sync:正常",
		}
	}

	return events
}
