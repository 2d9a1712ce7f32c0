package ownlists

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A world is a province with lists whose clock a test moves.
type world struct {
	t *testing.T
	*sample.Province
	lists *Lists
	key   *sm2sig.PrivateKey
	ahead atomic.Int64 // of the test's begin, in ns
	reads atomic.Int64 // how often the log was looked at
}

// Reading implements Source.
func (w *world) Reading() *consensus.Reading {
	w.reads.Add(1)
	return w.Registry.Reading()
}

// Leaves implements Source.
func (w *world) View() *registry.View { return w.Registry.View() }

func (w *world) Leaves(p trust.Province, generation, from, to uint64, maxBytes int) ([][]byte, error) {
	return w.Registry.Leaves(p, generation, from, to, maxBytes)
}

func (w *world) pass(d time.Duration) { w.ahead.Add(int64(d)) }

func newWorld(t *testing.T) *world {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	p, err := sample.Open(ctx, sample.Config{Dir: t.TempDir() + "/data", Issuers: 2})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("Close() = %v, want nil", err)
		}
	})
	w := &world{t: t, Province: p}
	if w.key, err = sm2sig.Generate(nil); err != nil {
		t.Fatal(err)
	}
	signer := tokenstatus.SM2Signer(w.key)
	begin := time.Now()
	clock := func() time.Time { return begin.Add(time.Duration(w.ahead.Load())) }
	w.lists = New(Config{Own: sample.Code, Source: w, Signer: &signer, Clock: clock})
	return w
}

// place gives a credential of an issuer its place.
func (w *world) place(is *trusttest.Authority, h trusttest.Handle) consensus.Place {
	w.t.Helper()
	places, err := w.Registry.GivePlaces(w.t.Context(), is.Code, []trust.Subject{statuslog.HandleSubject(h[:])})
	if err != nil {
		w.t.Fatal(err)
	}
	return places[0]
}

func (w *world) state(is *trusttest.Authority, s statuslog.Status, h trusttest.Handle) {
	w.t.Helper()
	if _, err := w.SetStatus(w.t.Context(), is, s, h); err != nil {
		w.t.Fatal(err)
	}
}

// read returns a list after its cache time has passed.
func (w *world) read(number uint64) *tokenstatus.Token {
	w.t.Helper()
	w.pass(minCacheTime + time.Second)
	issued, err := w.lists.List(w.t.Context(), number)
	if err != nil || issued == nil {
		w.t.Fatalf("List(%016x) = %v, %v, want a list", number, issued, err)
	}
	var both [2]*tokenstatus.Token
	for i, sign := range []func() ([]byte, error){issued.JWT, issued.CWT} {
		raw, err := sign()
		if err != nil {
			w.t.Fatal(err)
		}
		if both[i], err = tokenstatus.Parse(raw); err != nil {
			w.t.Fatal(err)
		}
		if !w.key.Public().VerifyRaw(both[i].Message, both[i].Signature) {
			w.t.Error("the signature of a list does not verify")
		}
	}
	if !both[0].SameStatuses(&both[1].List) || both[0].Issued != both[1].Issued {
		w.t.Error("JWT and CWT of a list say different things")
	}
	return both[0]
}

// want checks the statuses at places; all other places say 0.
func (w *world) want(what string, at map[consensus.Place]tokenstatus.Status) {
	w.t.Helper()
	for p := range at {
		list, others := w.read(p.List), 0
		for i := range uint64(list.Len()) {
			if s, _ := list.At(i); s != tokenstatus.Valid {
				others++
			}
		}
		for q, want := range at {
			got, err := list.At(uint64(q.Index))
			if err != nil || got != want || list.Address != q.Address {
				w.t.Errorf("%s: status at %d = %d, %v, want %d", what, q.Index, got, err, want)
			}
			if want != tokenstatus.Valid {
				others--
			}
		}
		if others != 0 {
			w.t.Errorf("%s: %d more places than wanted are not 0", what, others)
		}
		return
	}
}

func TestAStatusInDoubtIsNotValid(t *testing.T) {
	w := newWorld(t)
	is := w.Issuers[0]
	h := is.Claims().Handle
	at := w.place(is, h)
	w.state(is, statuslog.StatusRevoked, h)
	w.want("revoked", map[consensus.Place]tokenstatus.Status{at: tokenstatus.Invalid})
	err := w.Publish(t.Context(), func(l *list.List) {
		for i := range l.Anchors {
			if a := &l.Anchors[i]; len(a.StatusKeys) > 0 && a.StatusKeys[0].Key.ID() == is.StatusKey.Public().ID() {
				a.StatusKeys = []list.StatusKey{{Key: is.StatusKey.Public(), From: 1}}
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	w.want("taken back", map[consensus.Place]tokenstatus.Status{at: unknown})
}

// A slot shows the credential's status, regardless of the order of assignment and events.
func TestLists(t *testing.T) {
	w := newWorld(t)
	a, b := w.Issuers[0], w.Issuers[1]
	handles := [4]trusttest.Handle{{1}, {2}, {3}, {4}}
	one, two, of := w.place(a, handles[0]), w.place(b, handles[1]), map[consensus.Place]tokenstatus.Status{}
	of[one], of[two] = 0, 0
	w.want("nothing was said", of)

	w.state(a, statuslog.StatusRevoked, handles[0])
	w.state(b, statuslog.StatusSuspended, handles[1])
	w.state(b, statuslog.StatusRevoked, handles[0]) // another authority's credential: no effect
	of[one], of[two] = tokenstatus.Invalid, tokenstatus.Suspended
	w.want("revoked and suspended", of)

	w.state(b, statuslog.StatusValid, handles[1])
	w.state(a, statuslog.StatusRevoked, handles[2])
	of[two] = tokenstatus.Valid
	w.want("reinstated", of)
	of[w.place(a, handles[2])] = tokenstatus.Invalid
	w.want("revoked before it had a place", of)

	soon := trusttest.Event(handles[3], statuslog.StatusRevoked)
	soon.Effective += 50
	late := w.place(b, handles[3])
	if _, err := w.Registry.AppendEvents(t.Context(), b.Code, []statuslog.Event{soon}); err != nil {
		t.Fatal(err)
	}
	of[late] = tokenstatus.Valid
	w.want("to be revoked soon", of)
	w.pass(time.Minute)
	of[late] = tokenstatus.Invalid
	w.want("revoked by now", of)

	if err := w.Publish(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	w.want("under a new trust list", of)
	w.state(b, statuslog.StatusSuspended, handles[1])
	of[two] = tokenstatus.Suspended
	w.want("suspended under it", of)
}

// The log is read once in five seconds at any request rate, and an unchanged list is not signed again.
func TestRequestsAreCached(t *testing.T) {
	w := newWorld(t)
	number := w.place(w.Issuers[0], trusttest.Handle{1}).List
	w.read(number)
	before := w.reads.Load()
	var issued *Issued
	for range 1000 {
		var err error
		if issued, err = w.lists.List(t.Context(), number); err != nil {
			t.Fatal(err)
		}
	}
	if reads := w.reads.Load() - before; reads > 0 {
		t.Errorf("1000 questions within %s looked at the log %d times, want none", minCacheTime, reads)
	}
	w.pass(minCacheTime + time.Second)
	again, err := w.lists.List(t.Context(), number)
	if err != nil || again == issued || again.Digest != issued.Digest {
		t.Errorf("List(unchanged, %s later) = %v, %v, want the log looked at and the same signature", minCacheTime, again, err)
	}
	if none, err := w.lists.List(t.Context(), number+1); none != nil || err != nil {
		t.Errorf("List(of another number) = %v, %v, want none", none, err)
	}
}

// TestNotReady: a node does not vouch for a log that may lack revocations.
func TestNotReady(t *testing.T) {
	own := func() *registry.Province {
		return &registry.Province{Entry: &national.Province{Status: national.Admitted}, List: &list.Held{}, Local: true}
	}
	view := func() *registry.View {
		return &registry.View{National: &national.Document{}, Provinces: map[trust.Province]*registry.Province{sample.Code: own()}}
	}
	l := New(Config{Own: sample.Code, Signer: &tokenstatus.Signer{}, Clock: time.Now})
	if _, err := l.open(view(), nil); err != nil {
		t.Fatalf("open(sound) = %v, want no error", err)
	}
	for name, change := range map[string]func(v *registry.View, l *Lists){
		"no national list":   func(v *registry.View, _ *Lists) { v.National = nil },
		"no trust list":      func(v *registry.View, _ *Lists) { v.Provinces[sample.Code].List = nil },
		"unsettled":          func(v *registry.View, _ *Lists) { v.Recovering = &registry.Recovering{} },
		"nodes disagree":     func(v *registry.View, _ *Lists) { v.Split = "n1 and n2" },
		"another log wanted": func(v *registry.View, _ *Lists) { v.Provinces[sample.Code].Diverged = true },
		"restarted":          func(v *registry.View, _ *Lists) { v.CatchingUp = true },
		"suspended":          func(v *registry.View, _ *Lists) { v.Provinces[sample.Code].Entry.Status = national.Suspended },
		"no key":             func(_ *registry.View, l *Lists) { l.cfg.Signer = nil },
	} {
		v, l := view(), New(Config{Own: sample.Code, Signer: &tokenstatus.Signer{}, Clock: time.Now})
		change(v, l)
		_, err := l.open(v, nil)
		if refusal, _ := trust.AsRefusal(err); refusal == nil || refusal.Code != trust.NotReady {
			t.Errorf("open(%s) = %v, want %s", name, err, trust.NotReady)
		}
	}
}

// A slot whose assignment may be lost is never valid.
func TestCutList(t *testing.T) {
	p := newPage(&consensus.PublicList{Address: sample.PublicLists, Cut: true})
	p.set(5, tokenstatus.Valid)
	for index, want := range map[uint64]tokenstatus.Status{4: unknown, 5: tokenstatus.Valid, 6: unknown, consensus.PublicListSize - 1: unknown} {
		if got, err := p.list.At(index); err != nil || got != want {
			t.Errorf("status at %d of a list that was cut = %d, %v, want %d", index, got, err, want)
		}
	}
}
