package federation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A hostileRow is an attack on 310000 by an admitted peer of 440000 with a stolen head key. The
// state of 310000 must not change, the attack must be counted under a bounded label, and 310000 and
// 330000 must stay in sync.
type hostileRow struct {
	name     string
	does     func(x *hostile)
	counter  string // of hutong_federation
	label    string // one that the count must have
	evidence bool   // 440000 contradicted itself: the proof is kept, and nothing else changes
	silent   bool   // indistinguishable from a peer that has nothing: nothing is counted
}

// A hostile is the peer with its keys, and what 310000 holds of it.
type hostile struct {
	t    *testing.T
	w    *world
	c    *cluster
	held *head.Document
}

// next returns the head that would follow honestly.
func (x *hostile) next() head.Head {
	x.c.reg.mu.Lock()
	defer x.c.reg.mu.Unlock()
	return x.c.reg.nextHead()
}

// forged returns the next head as edit leaves it, signed with the province's head key.
func (x *hostile) forged(edit func(*head.Head)) []byte {
	h := x.next()
	edit(&h)
	return must(h.Sign(key(string(gd) + " head")))
}

func (x *hostile) push(m wire.Push) {
	_, _ = x.c.try(x.w.at[sh], wire.HeadProtocol, func(s network.Stream) { _ = wire.Write(s, &m) })
}

func (x *hostile) pushHead(raw []byte) { x.push(wire.Push{Head: raw}) }

// tell sends a summary and heads in an exchange.
func (x *hostile) tell(mine wire.Summary, heads ...[]byte) {
	_, _ = x.c.try(x.w.at[sh], wire.ExchangeProtocol, func(s network.Stream) {
		if wire.Write(s, &mine) == nil && wire.Read(s, s.Scope(), new(wire.ExchangeResponse)) == nil {
			_ = wire.Write(s, &wire.ExchangeRest{Heads: heads})
			_ = s.CloseWrite()
		}
	})
}

// serveChain makes the peer answer for national lists.
func (x *hostile) serveChain(lists ...[]byte) {
	answerWith(x.c, wire.NationalProtocol, func(*wire.NationalRequest) wire.Message {
		return &wire.NationalResponse{Lists: lists}
	})
}

// resigned returns an envelope with another payload type, payload or signatures.
func resigned(raw []byte, edit func(*dsse.Envelope)) []byte {
	e := must(dsse.Parse(raw, 1<<20))
	edit(e)
	return must(e.Marshal())
}

// fingerprint returns a digest of a view, excluding proofs of equivocation and the data of 310000 and 330000.
func fingerprint(view *registry.View) trust.Digest {
	var b strings.Builder
	fmt.Fprintf(&b, "%d %s %v\n", view.National.Sequence, view.National.Digest, view.IsContested)
	for _, code := range view.ProvinceCodes() {
		p := view.Provinces[code]
		if code == sh || code == zj {
			continue
		}

		fmt.Fprintf(&b, "%s %v %d %s", code, p.IsLocal, p.Log.Size, p.Log.Root)
		if p.Head != nil {
			fmt.Fprintf(&b, " %d %s", p.Head.Sequence, p.Head.Digest)
		}

		if p.List != nil {
			fmt.Fprintf(&b, " %s", p.List.Digest)
		}

		b.WriteByte('\n')
	}

	return sm3.Sum([]byte(b.String()))
}

// boundedReasons are the allowed label values.
var boundedReasons = []string{
	admission.ReasonNotAdmitted, admission.ReasonBusy, admission.ReasonOversize, admission.ReasonMalformed,
	admission.ReasonSlow, admission.ReasonBroken, admission.ReasonOverBudget, admission.ReasonAddressNotAllowed,
	admission.ReasonAddressBusy, admission.ReasonAddressRate,
}

func runHostileRow(t *testing.T, row hostileRow) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		x := &hostile{t: t, w: w, c: w.at[gd]}
		for _, code := range w.order {
			w.at[code].addHost()
		}

		w.linkAll()
		second := w.publishNational(func(*national.List) {})
		for _, code := range w.order {
			if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
				t.Fatal(err)
			}
		}

		x.c.reg.setList(func(*list.List) {}) // number 2
		x.c.reg.signHead(leaf(0, 10))
		x.c.reg.signHead(leaf(1, 10))
		x.held = x.c.reg.View().Provinces[gd].Head
		first := registry.Update{
			Province: gd,
			Head:     x.held.Raw,
			List:     x.c.reg.View().Provinces[gd].List.ReadRaw(),
			Leaves:   must(x.c.reg.Leaves(gd, 0, 2, 1<<20)),
		}
		for _, code := range []trust.Province{sh, zj} {
			if err := w.at[code].reg.AcceptUpdate(t.Context(), first); err != nil {
				t.Fatal(err)
			}
		}

		// only the attack and pushes happen
		w.at[sh].exchange = time.Hour
		w.at[zj].exchange = time.Hour
		w.at[sh].start()
		w.at[zj].start()
		later(10 * time.Second)
		before := fingerprint(w.at[sh].reg.View())

		go row.does(x)
		later(200 * time.Millisecond)
		w.at[zj].reg.signHead(leaf(0, 10))
		w.at[sh].reg.signHead(leaf(0, 10))
		later(time.Second)
		w.holds(sh, zj)
		w.holds(zj, sh)
		later(time.Minute)

		if after := fingerprint(w.at[sh].reg.View()); after != before {
			t.Errorf("digest of the state = %s, want %s as before", after.Short(), before.Short())
		}

		if got := w.at[sh].reg.View().Provinces[gd].Equivocation != nil; got != row.evidence {
			t.Errorf("a proof of contradiction is kept = %v, want %v", got, row.evidence)
		}

		if got := w.at[sh].counted(row.counter, row.label); !row.silent && got == 0 {
			t.Errorf("%s{%s} = 0, want it counted", row.counter, row.label)
		}

		for _, label := range w.at[sh].labels("rejected_total", "reason") {
			if !slices.Contains(boundedReasons, label) {
				t.Errorf("rejected_total has reason %q, which is not of the closed set", label)
			}
		}

		for _, label := range w.at[sh].labels("refusals_total", "province") {
			if known := []string{
				string(sh),
				string(zj),
				string(gd),
				otherProvinceLabel,
			}; !slices.Contains(
				known,
				label,
			) {
				t.Errorf("refusals_total has province %q, which a peer made up", label)
			}
		}
	})
}

func refusedWith(code trust.RefusalCode) (counter, label string) {
	return "refusals_total", "code=" + string(code)
}

func turnedWith(reason string) (counter, label string) {
	return "rejected_total", "reason=" + reason
}

// row is a hostileRow whose count is given by refusedWith or turnedWith.
func row(name string, does func(x *hostile)) func(counter, label string) hostileRow {
	return func(counter, label string) hostileRow {
		return hostileRow{name: name, does: does, counter: counter, label: label}
	}
}

func (r hostileRow) withEvidence() hostileRow {
	r.evidence = true
	return r
}

// TestHostileTable runs the rows. Names in brackets are those of the TUF conformance suite with the
// same meaning.
func TestHostileTable(t *testing.T) {
	for _, rows := range [][]hostileRow{rollbackRows(), signatureRows(), shapeRows(), nationalRows(), relayRows()} {
		for _, r := range rows {
			t.Run(r.name, func(t *testing.T) { runHostileRow(t, r) })
		}
	}
}

// labels returns the values that a label of a counter has.
func (c *cluster) labels(name, label string) (values []string) {
	c.w.t.Helper()
	families, err := c.metrics.Gather()
	if err != nil {
		c.w.t.Fatal(err)
	}

	for _, f := range families {
		if f.GetName() != "hutong_federation_"+name {
			continue
		}

		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetName() == label {
					values = append(values, l.GetValue())
				}
			}
		}
	}

	return values
}
