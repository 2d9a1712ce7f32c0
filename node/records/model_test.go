//go:build integration

package records

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

var histories = flag.Int("histories", 4, "the number of random histories in TestHistories")

// SendUsageRecords delivers to any node that takes the records.
func (c *testCluster) SendUsageRecords(ctx context.Context, _ trust.Province, uses []wire.UsageRecord) (int, error) {
	for _, id := range (member{c, ""}).OtherMembers() {
		if d := c.at(id); d != nil {
			if kept, err := d.Receive(ctx, uses); err == nil {
				return kept, nil
			}
		}
	}

	return 0, wire.ErrBusy
}

// A history is the model: all records that two clusters have made for credentials of the first.
// Each has a requester of its own.
type history struct {
	*rand.Rand
	t        *testing.T
	clusters [2]*testCluster
	made     []wire.UsageRecord
	safe     map[string]bool // no gap excuses them
}

// In calm histories the clusters recover after each fault and keep their disks, and only the last
// seconds' verdicts may be lost. In the others disks are lost and faults pile up.
func TestHistories(t *testing.T) {
	for seed := range *histories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				later(24*time.Hour - 5*time.Minute) // the day changes
				h := &history{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), t: t, safe: map[string]bool{}}
				lists := new(founding)
				h.clusters[0] = startCluster(t, sh, &provinces{err: wire.ErrBusy}, func(c *Config) {
					c.Registry = lists
				})

				h.clusters[1] = startCluster(t, zj, h.clusters[0], func(c *Config) { c.Registry = lists })
				lists.Store(true)
				later(3 * time.Second)
				for step := range 40 {
					h.step(step, seed%2 == 0)
				}

				h.heal()
				t.Logf("%d records, %d of them in gaps", len(h.made), h.check(true))
			})
		})
	}
}

func (h *history) step(n int, calm bool) {
	early := len(h.made)
	h.traffic(calm)
	later(3 * time.Second)
	for _, u := range h.made[early:] {
		h.safe[u.Requester] = calm
	}

	h.traffic(calm)
	later(time.Duration(h.IntN(1500)) * time.Millisecond)
	c := h.clusters[h.IntN(2)]
	switch id := c.members[h.IntN(3)]; {
	case c.at(id) == nil:
		c.start(id)
	case !calm && len(c.running) == 1: // a province that loses everything cannot tell the others
	default:
		faults := []func(string){c.kill, c.stop, func(id string) { c.isolate(id, true) }, c.wipe, func(id string) {
			c.join(fmt.Sprint("n", n))
			if err := c.remove(fmt.Sprint("n", n), id, true); err != nil {
				h.t.Fatal(err)
			}
		}}

		if calm {
			faults = faults[:3]
		}

		faults[h.IntN(len(faults))](id)
	}

	later(time.Second)
	h.check(false)
	if calm || h.IntN(4) == 0 {
		h.heal()
		h.check(true)
	}
}

func (h *history) traffic(calm bool) {
	for range 6 {
		c := h.clusters[h.IntN(2)]
		d := c.at(c.members[h.IntN(3)])
		u := told(gd, one, 0, present())
		u.Requester = fmt.Sprint(len(h.made))
		binary.BigEndian.PutUint64(u.ID[:], h.Uint64())
		var err error
		switch kind := h.IntN(3); {
		case d == nil:
			continue
		case kind == 0 || c.own == zj:
			u.VerifierProvince = c.own
			d.RecordVerdict(judged(sh, one, verdict.Valid), u.Requester)
		case kind == 1:
			_, err = d.StoreQueryRecords([]wire.UsageRecord{u})
		default:
			// the members hear of it
			if len(c.running) == 3 && !slices.Contains(slices.Collect(maps.Values(c.cut)), true) {
				u.Time -= trust.Time(h.IntN(5)) * 7 * aDay
			}

			_, err = d.Receive(h.t.Context(), []wire.UsageRecord{u})
		}

		h.safe[u.Requester] = calm && u.VerifierProvince == gd
		if err != nil {
			u.VerifierProvince = "" // it may or may not be stored
		}

		h.made = append(h.made, u)
	}
}

func (h *history) heal() {
	for _, c := range h.clusters {
		for _, id := range c.members {
			c.isolate(id, false)
			if c.at(id) == nil {
				c.start(id)
			}
		}
	}

	later(40 * time.Second)
}

// check asks every running node of the home, and returns how many records the last one was missing.
func (h *history) check(delivered bool) (lacking int) {
	for id, d := range h.clusters[0].running {
		a := d.find(one)
		times := map[string]int{}
		for _, u := range a.Records {
			times[u.Requester]++
		}

		lacking = 0
		for _, u := range h.made {
			if n := times[u.Requester]; n == 1 ||
				(n == 0 && (u.VerifierProvince == "" || (u.VerifierProvince == zj && !delivered))) {
				continue
			}

			lacking++
			if times[u.Requester] > 1 ||
				(delivered && h.safe[u.Requester]) ||
				(!a.names(u.VerifierProvince, u.Time, "") && (len(a.MissingStores) == 0 || delivered)) {
				h.t.Fatalf("at %s, %s shows record %s (%s, %s) %d times; gaps %v",
					present(), id, u.Requester, u.VerifierProvince, u.Time, times[u.Requester], a.Gaps)
			}
		}

		if delivered && a.names(sh, present(), "") {
			h.t.Fatalf("a healthy cluster names the present as a gap: %v", a.Gaps)
		}
	}

	return lacking
}
