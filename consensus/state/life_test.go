package state

import (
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

// promising returns two replicas on which the police have two batches, and both authorities promise a minute.
func promising(t *testing.T) *replicas {
	r := newReplicas(t, 2, 1)
	r.promise(60)
	return r
}

func (r *replicas) promise(interval uint32) {
	r.publish(func(l *list.List) {
		for i := range l.Anchors {
			l.Anchors[i].StatusCoverage.Interval = interval
		}
	}, max(later, r.all[0].newest))
}

func (r *replicas) own() *registry.Province { return r.all[0].View().Provinces[consensustest.Own] }

func (r *replicas) life(authority string) registry.Life {
	return r.all[0].View().Life(r.own(), authority)
}

// sign returns a good sign of life.
func (r *replicas) sign(authority string, at trust.Time) *RecordLife {
	c := &RecordLife{Now: at, Sign: statuslog.SignOfLife{Province: consensustest.Own, Authority: authority, Time: at, Batch: r.own().LastBatches[authority]}}
	if i, promised := r.own().List.PromiseOf(authority); promised {
		c.Sign.Epoch = r.own().OwnSigns[i].Epoch
	}
	if authority == police {
		c.Key = r.world.Provinces[consensustest.Own].Authorities[0].StatusKey.Public().ID()
	}
	return c
}

// checkReload checks that a restart changes nothing.
func (r *replicas) checkReload() {
	r.t.Helper()
	r.checkEqual("after signs of life")
	if got, want := r.all[1].View().Provinces[consensustest.Own].OwnSigns, r.own().OwnSigns; !reflect.DeepEqual(got, want) {
		r.t.Errorf("signs after a restart = %+v, want %+v", got, want)
	}
}

func TestRefusedSignsOfLife(t *testing.T) {
	r := promising(t)
	for name, c := range map[string]struct {
		change func(*RecordLife)
		want   trust.RefusalCode
	}{
		"a token alone":     {func(c *RecordLife) { c.Key = trust.KeyID{} }, trust.UnknownKey},
		"an unlisted key":   {func(c *RecordLife) { c.Key[0]++ }, trust.UnknownKey},
		"another's name":    {func(c *RecordLife) { c.Sign.Authority = labour }, trust.UnknownKey},
		"another province":  {func(c *RecordLife) { c.Sign.Province = consensustest.Foreign }, trust.ForeignProvince},
		"from the future":   {func(c *RecordLife) { c.Sign.Time += 61 }, trust.FromFuture},
		"an unlogged batch": {func(c *RecordLife) { c.Sign.Batch++ }, Conflict},
		"another epoch":     {func(c *RecordLife) { c.Sign.Epoch-- }, Conflict},
	} {
		sign := r.sign(police, later)
		c.change(sign)
		if reply := r.try(sign); reply.Code != c.want || len(r.all[0].View().Silent(r.own())) != 2 {
			t.Errorf("%s: reply %+v, want %s and no effect", name, reply, c.want)
		}
	}
}

func TestSignsOfLifeReachTheHead(t *testing.T) {
	r := promising(t)
	ahead, older := r.sign(police, later+10), r.sign(police, later+5)
	ahead.Sign.Time, older.Now = later+70, later+20
	r.apply(ahead)
	r.apply(older)
	r.checkReload()
	for _, at := range []trust.Time{later + 70, later + 71} {
		r.cutHead(at)
		abroad := *r.own()
		abroad.OwnSigns = nil
		got := r.all[0].View().Life(&abroad, police)
		if got != r.life(police) || got.First != later+10 || got.Latest != later+10 || got.Silent != (at == later+71) {
			t.Errorf("by the head of %s: %+v, and at home %+v; want the leader's time of the first sign", at, got, r.life(police))
		}
	}
}

func TestSignsOfLifeTakeNoRoom(t *testing.T) {
	r := promising(t)
	size := func() (bytes int) {
		v, _ := r.read()
		for table := range byte(255) {
			if table == 'a' { // the ring of digests, which every entry writes to
				continue
			}
			if err := v.Scan([]byte{table}, []byte{table + 1}, func(key, value []byte) error { bytes += len(key) + len(value); return nil }); err != nil {
				t.Fatal(err)
			}
		}
		return bytes
	}
	r.apply(r.sign(police, later))
	r.cutHead(later)
	before, log := size(), r.own().Log
	for i := range trust.Time(500) {
		r.apply(r.sign(police, later+1+i))
	}
	if after := size(); after != before || r.own().Log != log || r.life(police).Latest != later+500 {
		t.Errorf("after 500 signs: %d bytes of state, log %+v, %+v; want %d bytes, %+v and the last sign", after, r.own().Log, r.life(police), before, log)
	}
}

func TestLostChangesEndTheEpoch(t *testing.T) {
	closeKey := func(until uint64) func(*replicas) {
		return func(r *replicas) {
			r.publish(func(l *list.List) {
				for i := range l.Anchors {
					if a := &l.Anchors[i]; a.Authority == police {
						a.StatusKeys = []list.StatusKey{{Key: a.StatusKeys[0].Key, Until: &until}}
					}
				}
			}, later+1)
		}
	}
	for name, c := range map[string]struct {
		happen         func(*replicas)
		police, labour bool // whether its signs stop counting
	}{
		"another list":                   {func(r *replicas) { r.promise(90) }, false, false},
		"a key closed after its batches": {closeKey(2), false, false},
		"a key closed between them":      {closeKey(1), true, false},
		"a promise made again":           {func(r *replicas) { r.promise(0); r.cutHead(later + 1); r.promise(60) }, true, true},
		"a restore": {func(r *replicas) {
			for _, m := range r.all {
				b := m.store.NewBatch()
				consensustest.Must(0, MarkRecovering(b, &registry.View{}, later, "restored", true))
				consensustest.Must(0, b.Commit())
				m.reload()
			}
			r.apply(&FinishRecovery{Now: later + 1, Basis: r.basis()})
		}, true, true},
		"a new session": {func(r *replicas) {
			next := r.world.NextNational(func(l *national.List) {
				l.Provinces[0].Session, l.Provinces[0].LogState = 2, new(r.own().Head.Log)
			})
			r.apply(&AdoptNational{Now: later + 1, Before: r.basis().National, Raws: [][]byte{next.Raw}})
		}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			r := promising(t)
			replay := r.sign(labour, later)
			r.apply(replay)
			r.apply(r.sign(police, later))
			c.happen(r)
			r.checkReload()
			if reply := r.try(replay); (reply.Code == Conflict) != c.labour || r.life(labour).Silent != c.labour || r.life(police).Silent != c.police {
				t.Errorf("replay: %+v; police %+v, want silent %t; labour %+v, want silent %t", reply, r.life(police), c.police, r.life(labour), c.labour)
			}
			if r.apply(r.sign(labour, later+2)); r.life(labour).Silent {
				t.Errorf("after a sign in the current epoch: %+v", r.life(labour))
			}
		})
	}
}

func TestClosedKeySignsNoLife(t *testing.T) {
	r := promising(t)
	r.publish(func(l *list.List) {
		for i := range l.Anchors {
			if a := &l.Anchors[i]; a.Authority == police {
				a.StatusKeys = []list.StatusKey{{Key: a.StatusKeys[0].Key, Until: new(uint64(1))}}
			}
		}
	}, later)
	if reply := r.try(r.sign(police, later)); reply.Code != trust.UnknownKey {
		t.Errorf("reply %+v, want %s", reply, trust.UnknownKey)
	}
}

func TestOnlyAProgramsProposalHoldsSignsBack(t *testing.T) {
	r := promising(t)
	propose := func(by Officer, at trust.Time) (reject func()) {
		c := &OpenProposal{Now: at, Authority: labour, Officer: by, Events: []statuslog.Event{consensustest.Revoked(by.Name)}}
		r.apply(c)
		return func() {
			r.apply(&DecideProposal{Now: at, Authority: labour, Officer: by, ID: c.ID(), Stage: StageRejected})
		}
	}
	signAt := func(at, want trust.Time) {
		t.Helper()
		if r.apply(r.sign(labour, at)); r.life(labour).Latest != want {
			t.Errorf("after a sign of %s, the latest is %s, want %s", at, r.life(labour).Latest, want)
		}
	}
	reject := propose(Officer{Name: "first load", Machine: true}, later)
	signAt(later+1, 0)
	reject()
	propose(Officer{Name: "a person"}, later+1)
	signAt(later+2, later+2)
	reject = propose(Officer{Name: "connector", Machine: true}, later+3)
	signAt(later+4, later+3)
	reject()
	signAt(later+5, later+5)
}

func TestResetTimeForgetsFutureSigns(t *testing.T) {
	r := promising(t)
	r.apply(r.sign(labour, later))
	r.apply(r.sign(labour, later+dayLong))
	r.apply(&ResetTime{Now: later + 1})
	r.checkReload()
	if got := r.life(labour); !got.Silent || got.First != later {
		t.Errorf("after the reset: %+v, want silent, with the first sign kept", got)
	}
}
