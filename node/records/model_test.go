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
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

var histories = flag.Int("histories", 4, "the number of random histories in TestHistories")

// SendUsageRecords delivers to any node that takes the records.
func (c *testCluster) SendUsageRecords(ctx context.Context, _ trust.Province, uses []wire.UsageRecord) (int, error) {
	for _, id := range (memberLink{c, ""}).OtherMembers() {
		if d := c.node(id); d != nil {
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
	t           *testing.T
	clusters    [2]*testCluster
	records     []wire.UsageRecord
	mustSurvive map[string]bool // no gap excuses them
}

// Clusters in Shanghai and Zhejiang make usage records for one credential of Shanghai. In each of
// 40 steps a random node may crash, stop, or be cut off. A search in Shanghai must show each
// delivered record once, or report its time as a gap in which records may be missing. Calm
// histories recover after each fault, so only the records of the last seconds may be lost, even with
// a disk or a member. In the others, faults accumulate.
func TestHistories(t *testing.T) {
	for seed := range *histories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				advanceClock(24*time.Hour - 5*time.Minute) // the day changes
				h := &history{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), t: t, mustSurvive: map[string]bool{}}
				lists := new(switchableRegistry)
				h.clusters[0] = startNodesABC(t, shanghai, &fakeNetwork{err: wire.ErrBusy}, func(c *Config) {
					c.Registry = lists
				})

				h.clusters[1] = startNodesABC(t, zhejiang, h.clusters[0], func(c *Config) { c.Registry = lists })
				lists.admitProvinces()
				advanceClock(3 * time.Second)
				for step := range 40 {
					isCalm := seed%2 == 0
					h.addRecordsInjectFaultAndCheck(step, isCalm)
				}

				h.healAllNodes()
				missingCount := h.assertRecordsOrGaps(afterDelivery)
				t.Logf("%d records, %d of them in gaps", len(h.records), missingCount)
			})
		})
	}
}

func (h *history) addRecordsInjectFaultAndCheck(n int, calm bool) {
	early := len(h.records)
	h.generateTraffic(calm)
	advanceClock(3 * time.Second)
	for _, u := range h.records[early:] {
		h.mustSurvive[u.Requester] = calm
	}

	late := len(h.records)
	h.generateTraffic(calm)
	advanceClock(time.Duration(h.IntN(1500)) * time.Millisecond)
	c := h.clusters[h.IntN(2)]
	switch id := c.members[h.IntN(3)]; {
	case c.node(id) == nil:
		c.start(id)
	case !calm && len(c.running) == 1: // a province that loses everything cannot tell the others
	default:
		faults := []func(string){c.kill, c.stop, c.isolate, c.killAndWipeDisk, func(id string) {
			c.join(fmt.Sprint("n", n))
			if err := c.removeMemberVia(id, fmt.Sprint("n", n), loseRecords); err != nil {
				h.t.Fatal(err)
			}
		}}

		const firstLossOfDisk = 3
		fault := h.IntN(len(faults))
		if fault >= firstLossOfDisk {
			for _, u := range h.records[late:] {
				h.mustSurvive[u.Requester] = false
			}
		}

		faults[fault](id)
	}

	advanceClock(time.Second)
	h.assertRecordsOrGaps(beforeDelivery)
	if calm || h.IntN(4) == 0 {
		h.healAllNodes()
		h.assertRecordsOrGaps(afterDelivery)
	}
}

func (h *history) generateTraffic(calm bool) {
	for range 6 {
		c := h.clusters[h.IntN(2)]
		d := c.node(c.members[h.IntN(3)])
		u := newRecordFrom(guangdong, subjectA, recordID(0), currentTime())
		u.Requester = fmt.Sprint(len(h.records))
		binary.BigEndian.PutUint64(u.ID[:], h.Uint64())
		var err error
		switch kind := h.IntN(3); {
		case d == nil:
			continue
		case kind == 0 || c.province == zhejiang:
			u.VerifierProvince = c.province
			d.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), u.Requester)
		case kind == 1:
			_, err = d.StoreQueryRecords([]wire.UsageRecord{u})
		default:
			// the members hear of it
			if len(c.running) == 3 && !slices.Contains(slices.Collect(maps.Values(c.isolated)), true) {
				u.Time -= trust.Time(h.IntN(5)) * 7 * oneDay
			}

			_, err = d.Receive(h.t.Context(), []wire.UsageRecord{u})
		}

		h.mustSurvive[u.Requester] = calm && u.VerifierProvince == guangdong
		if err != nil {
			u.VerifierProvince = "" // it may or may not be stored
		}

		h.records = append(h.records, u)
	}
}

func (h *history) healAllNodes() {
	for _, c := range h.clusters {
		for _, id := range c.members {
			c.reconnect(id)
			if c.node(id) == nil {
				c.start(id)
			}
		}
	}

	advanceClock(40 * time.Second)
}

const beforeDelivery, afterDelivery = false, true

// assertRecordsOrGaps asks every running node of the home, and returns how many records the last
// one was missing.
func (h *history) assertRecordsOrGaps(delivered bool) (missingCount int) {
	for id, d := range h.clusters[0].running {
		a := d.mustFind(subjectA)
		occurrences := map[string]int{}
		for _, u := range a.Records {
			occurrences[u.Requester]++
		}

		missingCount = 0
		for _, u := range h.records {
			n := occurrences[u.Requester]
			mayBeAbsent := u.VerifierProvince == "" || (u.VerifierProvince == zhejiang && !delivered)
			if n == 1 || (n == 0 && mayBeAbsent) {
				continue
			}

			missingCount++
			where := fmt.Sprintf("at %s, node %s, record %s (%s, %s)",
				currentTime(), id, u.Requester, u.VerifierProvince, u.Time)
			if n > 1 {
				h.t.Fatalf("%s: shown %d times, want once", where, n)
			}

			if delivered && h.mustSurvive[u.Requester] {
				h.t.Fatalf("%s: lost, although it must survive; gaps %v", where, a.Gaps)
			}

			mayBeInMissingStore := len(a.MissingStores) > 0 && !delivered
			if !a.hasGap(u.VerifierProvince, u.Time, anyCause) && !mayBeInMissingStore {
				h.t.Fatalf("%s: missing, and not covered by the gaps %v", where, a.Gaps)
			}
		}

		if delivered && a.hasGap(shanghai, currentTime(), anyCause) {
			h.t.Fatalf("a healthy cluster names the present as a gap: %v", a.Gaps)
		}
	}

	return missingCount
}
