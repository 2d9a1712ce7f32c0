package records

import (
	"context"
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func countRows(section *local.Section, kind row.Kind) (count int64) {
	for bucket, stats := range section.Stats() {
		if bucket.Kind == kind {
			count += stats.Rows
		}
	}

	return count
}

// assertVerdictRows checks how many records of verdicts the running nodes have in all.
func (c *testCluster) assertVerdictRows(wantOriginals, wantCopies int64) {
	c.t.Helper()
	var originals, copies int64
	for _, m := range c.running {
		originals += countRows(m.store.Section, row.KindVerdict)
		for _, held := range m.heldCopies.all() {
			copies += countRows(held.section, row.KindVerdict)
		}
	}

	if originals != wantOriginals || copies != wantCopies {
		c.t.Errorf("originals, copies = %d, %d, want %d, %d", originals, copies, wantOriginals, wantCopies)
	}
}

func assertRecordCount(t *testing.T, result FindResult, want int) {
	t.Helper()
	if len(result.Records) != want {
		t.Errorf("len(Records) = %d, want %d", len(result.Records), want)
	}
}

// newRecordsOfSubjectB returns count records from Zhejiang.
func newRecordsOfSubjectB(count int, at trust.Time) []wire.UsageRecord {
	records := make([]wire.UsageRecord, count)
	for i := range records {
		records[i] = newRecordFrom(zhejiang, subjectB, recordID(0), at)
		binary.BigEndian.PutUint32(records[i].ID[:], uint32(i))
	}

	return records
}

// Each node stores a verdict, a query and a week-old delivery. The nodes then lose their disks, one
// after the other. No record is lost or doubled, and the gaps cover only the time of each loss.
func TestRecordsSurviveTheLossOfEachDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
		advanceClock(time.Minute)
		weekAgo := currentTime() - 7*oneDay
		for i, id := range c.members {
			c.node(id).RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
			c.node(id).mustReceive(newRecordFrom(zhejiang, subjectA, recordID(i), weekAgo))
			queryRecord := newRecordFrom(zhejiang, subjectA, recordID(i), currentTime())
			trusttest.Must(c.node(id).StoreQueryRecords([]wire.UsageRecord{queryRecord}))
		}

		advanceClock(2 * time.Second)
		for i, id := range c.members {
			lostAt := currentTime()
			c.killAndWipeDisk(id)
			assertRecordCount(t, c.node(c.members[(i+2)%3]).mustFind(subjectA), 9)

			c.start(id)
			advanceClock(time.Minute)
			result := c.node(id).mustFind(subjectA)
			assertRecordCount(t, result, 9)
			assertGap(t, result, shanghai, lostAt, gapLost)
			assertNoGap(t, result, zhejiang, weekAgo)
			c.assertVerdictRows(6, 6)
		}
	})
}

// A node with a new disk learns of a member that is down from the third, whichever of them holds its
// copies. Otherwise nobody could report that member's loss once the third has gone too.
func TestNewStoreLearnsOfAMemberThatIsDown(t *testing.T) {
	for _, downID := range []string{"b", "c"} {
		synctest.Test(t, func(t *testing.T) {
			c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
			advanceClock(time.Minute)
			c.kill(downID)
			c.killAndWipeDisk("a")
			c.start("a")
			advanceClock(15 * time.Second)
			if known := c.node("a").knownNodeIDs(); !slices.Contains(known, downID) {
				t.Errorf("knownNodeIDs() = %v, want %s among them", known, downID)
			}
		})
	}
}

// A record that waits for an unreachable province outlives its node's disk, and no copy of it
// remains once it is delivered.
func TestUndeliveredRecordSurvives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home := openManager(t, zhejiang, defaultConfig)
		network := newBrokenNetwork(home)
		c := startNodesABC(t, shanghai, network, defaultConfig)
		c.node("a").RecordVerdict(newVerdictOnLicenceOf(zhejiang, subjectB, verdict.Valid), noRequester)
		advanceClock(3 * time.Second)
		c.killAndWipeDisk("a")
		c.start("a")
		advanceClock(time.Minute)
		network.repair()
		advanceClock(time.Minute)

		assertRecordCount(t, trusttest.Must(home.Find(t.Context(), newUsageQuery(zhejiang, subjectB, 9))), 1)
		for id, m := range c.running {
			for _, held := range m.heldCopies.all() {
				if queues := trusttest.Must(held.section.OldestByQueue()); len(queues) > 0 {
					t.Errorf("node %s still has copies in the queues %v", id, queues)
				}
			}
		}
	})
}

// refuseCallsForCopies answers like a member that does not know these calls.
func refuseCallsForCopies(_ context.Context, _, kind string) error {
	if kind == callCopy || kind == callCoverage || kind == callReleaseCopies {
		return trust.Refuse(trust.Malformed, "unknown call %.100q", kind)
	}

	return nil
}

// Members that do not know the calls for copies get none, and a loss is then reported in full. Once
// they know the calls, the existing records are copied.
func TestMembersWithoutCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
		c.withLock(func() { c.onCall = refuseCallsForCopies })
		weekAgo := currentTime() - 7*oneDay
		c.node("a").mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), weekAgo))
		c.node("b").mustReceive(newRecordFrom(zhejiang, subjectA, recordID(2), weekAgo))
		c.killAndWipeDisk("a")
		c.start("a")
		advanceClock(time.Minute)
		assertGap(t, c.node("c").mustFind(subjectA), zhejiang, weekAgo, gapLost)
		c.assertVerdictRows(1, 0)

		c.withLock(func() { c.onCall = nil })
		advanceClock(time.Minute)
		c.assertVerdictRows(1, 1)
	})
}

// Copies move when a member joins or restarts, and all but one node can be removed without a loss.
func TestCopiesFollowTheMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
		for _, id := range c.members {
			c.node(id).RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		}

		advanceClock(time.Minute)
		c.join("d")
		c.stop("b")
		c.start("b")
		advanceClock(time.Minute)
		c.assertVerdictRows(3, 3)

		for _, id := range []string{"a", "b", "c"} {
			// A removal is refused until the previous one is settled.
			for attempt := 0; c.removeMemberVia(id, "d", keepRecords) != nil; attempt++ {
				if attempt == 10 {
					t.Fatalf("node %s cannot be removed", id)
				}

				advanceClock(time.Second)
			}
		}

		advanceClock(time.Minute)
		assertCountWithoutGaps(t, c.node("d").mustFind(subjectA), 3)
		c.assertVerdictRows(3, 0)
	})
}

func TestCopiesExpireWithTheirOriginals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		advanceClock(24*time.Hour - 2*time.Minute) // a day expires in two minutes
		c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
		c.node("a").mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), currentTime()-180*oneDay+1))
		advanceClock(time.Minute)
		c.assertVerdictRows(1, 1)

		advanceClock(2 * cleanupInterval)
		c.assertVerdictRows(0, 0)
	})
}

// Node b has room for its own records, but not also for the copies of a's newer ones. If a's
// disk is lost afterwards, the evicted day is a gap.
func TestCopiesAreEvictedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, func(cfg *Config) { cfg.MaxBytes = 10_000 })
		yesterday := currentTime() - oneDay
		c.node("a").mustReceive(newRecordsOfSubjectB(100, yesterday)...)
		c.node("b").mustReceive(newRecordsOfSubjectB(100, yesterday-oneDay)...)
		advanceClock(2 * cleanupInterval)
		c.assertVerdictRows(200, 100)
		assertCountWithoutGaps(t, c.node("c").mustFind(subjectB), 200)

		c.killAndWipeDisk("a")
		c.start("a")
		advanceClock(time.Minute)
		assertGap(t, c.node("c").mustFind(subjectB), zhejiang, yesterday, gapLost)
	})
}

// Nodes a and b are cut off, and the new node d hears only from c. Then all three are removed. Node d
// has never learned how far back a and b had records, so it must not claim to account for the past.
func TestLossOfMembersThatWereNeverHeardFrom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lists := new(switchableRegistry)
		c := startNodesABC(t, shanghai, noDeliverer, func(c *Config) { c.Registry = lists })
		lists.admitProvinces() // only now, or the empty cluster would count as restored
		recordedAt := currentTime() - 9*oneDay
		c.node("a").mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), recordedAt))
		advanceClock(time.Hour)

		c.withLock(func() { c.onCall = refuseCallsForCopies }) // they would relay the summaries
		c.isolate("a")
		c.isolate("b")
		c.join("d")
		advanceClock(time.Minute)
		judgedAt := currentTime()
		c.node("a").RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		advanceClock(time.Minute)
		for _, id := range []string{"c", "a", "b"} {
			trusttest.Must(0, c.removeMemberVia(id, "d", loseRecords))
		}

		advanceClock(time.Minute)
		got := c.node("d").mustFind(subjectA)
		assertGap(t, got, zhejiang, recordedAt, gapLost)
		assertGap(t, got, shanghai, judgedAt, gapLost)
		assertNoGap(t, got, shanghai, currentTime())
	})
}

// The new node d cannot account for the past while it has never heard from a. Once a is removed, the
// other members account for its records, and d takes their word.
func TestNewMemberAccountsForThePastAfterRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lists := new(switchableRegistry)
		c := startNodesABC(t, shanghai, noDeliverer, func(c *Config) { c.Registry = lists })
		lists.admitProvinces() // only now, or the empty cluster would count as restored
		advanceClock(time.Hour)

		c.withLock(func() { c.onCall = refuseCallsForCopies }) // they would relay the summaries
		c.killAndWipeDisk("a")
		c.join("d")
		advanceClock(time.Minute)
		trusttest.Must(0, c.removeMemberVia("a", "d", loseRecords))
		assertNoGap(t, c.node("d").mustFind(subjectA), zhejiang, currentTime()-oneDay)
	})
}
