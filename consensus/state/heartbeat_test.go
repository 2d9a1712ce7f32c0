package state

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	police = consensustest.Police
	labour = consensustest.Labour
)

// newReplicasWithMinuteHeartbeats returns two replicas on which the police have two batches, and
// both authorities have a heartbeat interval of a minute.
func newReplicasWithMinuteHeartbeats(t *testing.T) *replicas {
	const replicaCount, extraBatches = 2, 1
	r := newReplicas(t, replicaCount, extraBatches)
	r.setHeartbeatInterval(60)
	return r
}

func (r *replicas) setHeartbeatInterval(interval uint32) {
	r.publishList(func(l *list.List) {
		for i := range l.Anchors {
			l.Anchors[i].StatusCoverage.Interval = interval
		}
	}, max(later, r.all[0].latestTime))
}

func (r *replicas) own() *registry.Province {
	return r.all[0].View().Provinces[consensustest.LocalProvince]
}

func (r *replicas) heartbeatState(authority string) registry.HeartbeatState {
	return r.all[0].View().HeartbeatState(r.own(), authority)
}

// heartbeatCommand returns a good issuer heartbeat.
func (r *replicas) heartbeatCommand(authority string, at trust.Time) *RecordHeartbeat {
	c := &RecordHeartbeat{
		Now: at,
		Heartbeat: statuslog.Heartbeat{
			Version:   1,
			Province:  consensustest.LocalProvince,
			Authority: authority,
			Source:    "main",
			Time:      at,
			Batch:     r.own().LastBatchNumbers[authority],
		},
	}
	if i, hasInterval := r.own().List.HeartbeatIndex(authority); hasInterval {
		c.Heartbeat.Generation = r.own().LocalHeartbeats[i].Generation
	}

	if authority == police {
		c.KeyID = r.world.Provinces[consensustest.LocalProvince].Authorities[0].StatusKey.Public().ID()
	}

	return c
}

// assertHeartbeatsSurviveRestart checks that a restart changes nothing.
func (r *replicas) assertHeartbeatsSurviveRestart() {
	r.t.Helper()
	r.assertEqualAndReload("after issuer heartbeats")
	got := r.all[1].View().Provinces[consensustest.LocalProvince].LocalHeartbeats
	want := r.own().LocalHeartbeats
	if !reflect.DeepEqual(got, want) {
		r.t.Errorf("heartbeats after a restart = %+v, want %+v", got, want)
	}
}

// Each case spoils a valid, signed heartbeat of the police. It is refused, so both authorities,
// which have never sent a heartbeat, stay overdue.
func TestRefusedHeartbeats(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*RecordHeartbeat)
		want   trust.RefusalCode
	}{
		"a token alone":   {func(c *RecordHeartbeat) { c.KeyID = trust.KeyID{} }, trust.UnknownKey},
		"an unlisted key": {func(c *RecordHeartbeat) { c.KeyID[0]++ }, trust.UnknownKey},
		"another's name":  {func(c *RecordHeartbeat) { c.Heartbeat.Authority = labour }, trust.UnknownKey},
		"another province": {
			func(c *RecordHeartbeat) { c.Heartbeat.Province = consensustest.ForeignProvince },
			trust.ForeignProvince,
		},
		"from the future":    {func(c *RecordHeartbeat) { c.Heartbeat.Time += 61 }, trust.FromFuture},
		"an unlogged batch":  {func(c *RecordHeartbeat) { c.Heartbeat.Batch++ }, Conflict},
		"another generation": {func(c *RecordHeartbeat) { c.Heartbeat.Generation-- }, Conflict},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplicasWithMinuteHeartbeats(t)
			command := r.heartbeatCommand(police, later)
			c.change(command)
			if reply := r.try(command); reply.Code != c.want {
				t.Errorf("reply = %+v, want %s", reply, c.want)
			}

			if got := len(r.all[0].View().OverdueHeartbeats(r.own())); got != 2 {
				t.Errorf("%d authorities are overdue, want still 2", got)
			}
		})
	}
}

// Another province derives the same heartbeat state from a head as the local province has. A
// heartbeat that is dated ahead counts from its arrival at later+10, and an older one changes
// nothing, so the police are overdue after later+70.
func TestHeartbeatsReachTheHead(t *testing.T) {
	r := newReplicasWithMinuteHeartbeats(t)
	ahead := r.heartbeatCommand(police, later+10)
	older := r.heartbeatCommand(police, later+5)
	ahead.Heartbeat.Time = later + 70
	older.Now = later + 20
	r.apply(ahead)
	r.apply(older)
	r.assertHeartbeatsSurviveRestart()
	for _, at := range []trust.Time{later + 70, later + 71} {
		r.issueHead(at)
		remoteView := *r.own()
		remoteView.LocalHeartbeats = nil
		got := r.all[0].View().HeartbeatState(&remoteView, police)
		want := r.heartbeatState(police)
		if want.FirstAt != later+10 {
			t.Errorf("local state at %s: FirstAt = %v, want %v", at, want.FirstAt, later+10)
		}

		if want.LatestAt != later+10 {
			t.Errorf("local state at %s: LatestAt = %v, want %v", at, want.LatestAt, later+10)
		}

		if want.Overdue != (at == later+71) {
			t.Errorf("local state at %s: Overdue = %t, want %t", at, want.Overdue, at == later+71)
		}

		if want.Overdue {
			want.FirstAt = 0 // a head states it only for an authority that is on time
		}

		if got != want {
			t.Errorf("by the head of %s: %+v, want %+v", at, got, want)
		}
	}
}

// After 500 more heartbeats of an authority, its latest time has advanced, but neither the database
// nor the status log has grown.
func TestHeartbeatsTakeNoRoom(t *testing.T) {
	r := newReplicasWithMinuteHeartbeats(t)
	stateBytes := func() (bytes int) {
		v, _ := r.openView()
		for table := range byte(255) {
			if table == 'a' { // the ring of digests, which every entry writes to
				continue
			}

			err := v.Scan([]byte{table}, []byte{table + 1}, func(key, value []byte) error {
				bytes += len(key) + len(value)
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}

		return bytes
	}

	r.apply(r.heartbeatCommand(police, later))
	r.issueHead(later)
	before := stateBytes()
	log := r.own().Log
	for i := range trust.Time(500) {
		r.apply(r.heartbeatCommand(police, later+1+i))
	}

	after := stateBytes()
	if after != before {
		t.Errorf("after 500 heartbeats: bytes of state = %v, want %v", after, before)
	}

	if got := r.own().Log; got != log {
		t.Errorf("after 500 heartbeats: log = %+v, want %+v", got, log)
	}

	if got := r.heartbeatState(police).LatestAt; got != later+500 {
		t.Errorf("after 500 heartbeats: LatestAt = %v, want %v", got, later+500)
	}
}

// When an authority's changes may have been lost, its earlier heartbeats no longer count and cannot
// be replayed. It is overdue until each of its sources sends a new heartbeat. The police start with
// batches at positions 0 and 1. The labour office has the sources "main" and "drugs".
func TestLostChangesEndTheGeneration(t *testing.T) {
	const noOtherProvince = true
	closeKey := func(until uint64) func(*replicas) {
		return func(r *replicas) {
			r.publishList(func(l *list.List) {
				for i := range l.Anchors {
					if a := &l.Anchors[i]; a.Authority == police {
						a.StatusKeys = []list.StatusKey{{Key: a.StatusKeys[0].Key, Until: &until}}
					}
				}
			}, later+1)
		}
	}

	for name, c := range map[string]struct {
		change                               func(*replicas)
		wantPoliceOverdue, wantLabourOverdue bool
	}{
		"another list": {
			change:            func(r *replicas) { r.setHeartbeatInterval(90) },
			wantPoliceOverdue: false,
			wantLabourOverdue: false,
		},
		"a key closed after its batches": {change: closeKey(2), wantPoliceOverdue: false, wantLabourOverdue: false},
		"a key closed between them":      {change: closeKey(1), wantPoliceOverdue: true, wantLabourOverdue: false},
		"an interval made again": {
			change: func(r *replicas) {
				r.setHeartbeatInterval(0)
				r.issueHead(later + 1)
				r.setHeartbeatInterval(60)
			},
			wantPoliceOverdue: true,
			wantLabourOverdue: true,
		},
		"a restore": {
			change: func(r *replicas) {
				for _, m := range r.all {
					b := m.store.NewBatch()
					consensustest.Must(0, MarkRecovering(b, &registry.View{}, later, "restored", noOtherProvince))
					consensustest.Must(0, b.Commit())
					m.reload()
				}

				r.apply(&FinishRecovery{Now: later + 1, Basis: r.basis()})
			},
			wantPoliceOverdue: true,
			wantLabourOverdue: true,
		},
		"a new epoch": {
			change: func(r *replicas) {
				next := r.world.NextNational(func(l *national.List) {
					l.Provinces[0].Epoch = 2
					l.Provinces[0].LogState = new(r.own().Head.Log)
				})

				r.apply(&AcceptNationalLists{
					Now:            later + 1,
					PreviousDigest: r.basis().NationalDigest,
					Envelopes:      [][]byte{next.Raw},
				})
			},
			wantPoliceOverdue: true,
			wantLabourOverdue: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplicasWithMinuteHeartbeats(t)
			replay := r.heartbeatCommand(labour, later)
			r.apply(replay)
			r.apply(r.heartbeatCommand(police, later))
			r.apply(r.labourHeartbeat("drugs", noAction, later))
			c.change(r)
			r.assertHeartbeatsSurviveRestart()
			reply := r.try(replay)
			if (reply.Code == Conflict) != c.wantLabourOverdue {
				t.Errorf("replayed heartbeat = %+v, want a conflict: %t", reply, c.wantLabourOverdue)
			}

			if got := r.heartbeatState(labour).Overdue; got != c.wantLabourOverdue {
				t.Errorf("Overdue of the labour office = %v, want %v", got, c.wantLabourOverdue)
			}

			if got := r.heartbeatState(police).Overdue; got != c.wantPoliceOverdue {
				t.Errorf("Overdue of the police = %v, want %v", got, c.wantPoliceOverdue)
			}

			r.apply(r.heartbeatCommand(labour, later+2))
			if r.heartbeatState(labour).Overdue != c.wantLabourOverdue {
				t.Errorf("after a heartbeat of one of two sources: %+v, want overdue %t",
					r.heartbeatState(labour), c.wantLabourOverdue)
			}

			r.apply(r.labourHeartbeat("drugs", noAction, later+2))
			if r.heartbeatState(labour).Overdue {
				t.Errorf("after a heartbeat in the current generation: %+v", r.heartbeatState(labour))
			}
		})
	}
}

// The log has two leaves, and a new trust list makes the police's key invalid from position 1 on. A
// heartbeat signed with that key is then refused.
func TestClosedKeySignsNoHeartbeat(t *testing.T) {
	r := newReplicasWithMinuteHeartbeats(t)
	r.publishList(func(l *list.List) {
		for i := range l.Anchors {
			if a := &l.Anchors[i]; a.Authority == police {
				a.StatusKeys = []list.StatusKey{{Key: a.StatusKeys[0].Key, Until: new(uint64(1))}}
			}
		}
	}, later)

	if reply := r.try(r.heartbeatCommand(police, later)); reply.Code != trust.UnknownKey {
		t.Errorf("reply %+v, want %s", reply, trust.UnknownKey)
	}
}

// An open proposal of a program keeps the authority's heartbeat time from advancing. An open
// proposal of a person does not.
func TestOnlyAProgramsProposalHoldsHeartbeatsBack(t *testing.T) {
	const never = 0
	r := newReplicasWithMinuteHeartbeats(t)
	propose := func(by Officer, at trust.Time) (reject func()) {
		c := &OpenProposal{
			Now:       at,
			Authority: labour,
			Officer:   by,
			Events:    []statuslog.Event{consensustest.Revocation(by.Name)},
		}
		r.apply(c)
		return func() {
			r.apply(&DecideProposal{Now: at, Authority: labour, Officer: by, ID: c.ID(), Status: ProposalRejected})
		}
	}

	sendHeartbeatAndAssertLatest := func(at, want trust.Time) {
		t.Helper()
		r.apply(r.heartbeatCommand(labour, at))
		if r.heartbeatState(labour).LatestAt != want {
			t.Errorf("after a heartbeat of %s, the latest is %s, want %s", at, r.heartbeatState(labour).LatestAt, want)
		}
	}

	reject := propose(Officer{Name: "first load", IsMachine: true}, later)
	sendHeartbeatAndAssertLatest(later+1, never)
	reject()
	propose(Officer{Name: "a person"}, later+1)
	sendHeartbeatAndAssertLatest(later+2, later+2)
	reject = propose(Officer{Name: "connector", IsMachine: true}, later+3)
	sendHeartbeatAndAssertLatest(later+4, later+3)
	reject()
	sendHeartbeatAndAssertLatest(later+5, later+5)
}

// ResetTime discards heartbeats that are dated in the future.
func TestResetTimeForgetsFutureHeartbeats(t *testing.T) {
	r := newReplicasWithMinuteHeartbeats(t)
	r.apply(r.heartbeatCommand(labour, later))
	r.apply(r.heartbeatCommand(labour, later+secondsPerDay))
	r.apply(&ResetTime{Now: later + 1})
	r.assertHeartbeatsSurviveRestart()
	if got := r.heartbeatState(labour); !got.Overdue || got.FirstAt != later {
		t.Errorf("after the reset: %+v, want overdue, with the first heartbeat kept", got)
	}
}

// labourHeartbeat returns a heartbeat of a source of the labour office.
func (r *replicas) labourHeartbeat(source string, action statuslog.SourceAction, at trust.Time) *RecordHeartbeat {
	c := r.heartbeatCommand(labour, at)
	c.Heartbeat.Source = source
	c.Heartbeat.Action = action
	return c
}

// An authority may send heartbeats from several source systems. Its LatestAt is that of the least
// recent source, and 0 if it has no source or an announced one has sent nothing yet. FirstAt moves
// when a new source sends its first heartbeat. Step i happens at later+i, and is a plain heartbeat
// unless it has an action.
func TestOldestSourceCounts(t *testing.T) {
	r := newReplicasWithMinuteHeartbeats(t)
	for i, step := range []struct {
		source                string
		action                statuslog.SourceAction
		wantFirst, wantLatest trust.Time
	}{
		{source: "food", wantFirst: later, wantLatest: later},
		{source: "drugs", action: statuslog.AnnounceSource, wantFirst: later, wantLatest: 0},
		{source: "food", wantFirst: later, wantLatest: 0},
		{source: "drugs", wantFirst: later + 3, wantLatest: later + 2},
		{source: "drugs", action: statuslog.AnnounceSource, wantFirst: later + 3, wantLatest: later + 2},
		{source: "food", wantFirst: later + 3, wantLatest: later + 3},
		{source: "drugs", action: statuslog.RetireSource, wantFirst: later + 3, wantLatest: later + 5},
		{source: "drugs", action: statuslog.RetireSource, wantFirst: later + 3, wantLatest: later + 5},
		{source: "food", action: statuslog.RetireSource, wantFirst: later + 3, wantLatest: 0},
	} {
		r.apply(r.labourHeartbeat(step.source, step.action, later+trust.Time(i)))
		if got := r.heartbeatState(labour); got.FirstAt != step.wantFirst || got.LatestAt != step.wantLatest {
			t.Errorf("after step %d: %+v, want %+v", i, got, step)
		}
	}
}

// An authority cannot have more than MaxSources heartbeat sources, and a replayed retirement cannot
// remove one.
func TestRefusedChangesOfSources(t *testing.T) {
	r := newReplicasWithMinuteHeartbeats(t)
	for i := range statuslog.MaxSources {
		r.apply(r.labourHeartbeat(fmt.Sprint("table-", i), noAction, later+1))
	}

	if reply := r.try(r.labourHeartbeat("further", noAction, later+1)); reply.Code != trust.TooLarge {
		t.Errorf("one source too many: %+v, want %s", reply, trust.TooLarge)
	}

	replayed := r.labourHeartbeat("table-0", statuslog.RetireSource, later+1)
	replayed.Heartbeat.Time = later
	if reply := r.try(replayed); reply.Code != Conflict {
		t.Errorf("a retirement from before the last heartbeat: %+v, want %s", reply, Conflict)
	}

	r.assertHeartbeatsSurviveRestart()
}

// Once a newer instance has announced a source, heartbeats of older instances are refused until the
// source is retired. Step i happens at later+i, and is a plain heartbeat unless it has an action.
func TestReplacedSenderIsRefused(t *testing.T) {
	r := newReplicasWithMinuteHeartbeats(t)
	for i, step := range []struct {
		instance   uint64
		action     statuslog.SourceAction
		wantCode   trust.RefusalCode
		wantLatest trust.Time
	}{
		{instance: 1, wantLatest: later},
		{instance: 2, action: statuslog.AnnounceSource, wantLatest: later},
		{instance: 1, action: statuslog.AnnounceSource, wantLatest: later},
		{instance: 1, wantCode: Conflict, wantLatest: later},
		{instance: 0, wantCode: Conflict, wantLatest: later},
		{instance: 2, wantLatest: later + 5},
		{instance: 0, action: statuslog.RetireSource, wantLatest: 0},
		{instance: 0, wantLatest: later + 7},
		{instance: 3, wantLatest: later + 8},
	} {
		c := r.labourHeartbeat("food", step.action, later+trust.Time(i))
		c.Heartbeat.Instance = step.instance
		reply := r.try(c)
		if got := r.heartbeatState(labour).LatestAt; reply.Code != step.wantCode || got != step.wantLatest {
			t.Errorf("step %d = %+v with the latest time %s, want %+v", i, reply, got, step)
		}
	}

	r.assertHeartbeatsSurviveRestart()
}
