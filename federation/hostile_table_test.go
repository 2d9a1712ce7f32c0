package federation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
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
	name         string
	attack       func(x *attacker)
	counter      string // of hutong_federation
	label        string // one that the count must have
	wantEvidence bool   // 440000 contradicted itself: the proof is kept, and nothing else changes
	isUncounted  bool   // indistinguishable from a peer that has nothing: nothing is counted
}

// An attacker is a peer of Guangdong that has stolen its province's head key and attacks Shanghai.
type attacker struct {
	t            *testing.T
	w            *world
	peer         *cluster
	acceptedHead *head.Document
}

// nextHead returns the head that would follow honestly.
func (x *attacker) nextHead() head.Head {
	x.peer.reg.mu.Lock()
	defer x.peer.reg.mu.Unlock()
	return x.peer.reg.nextHead()
}

// forgeHead edits the next head and signs it with the province's head key.
func (x *attacker) forgeHead(edit func(*head.Head)) []byte {
	h := x.nextHead()
	edit(&h)
	return must(h.Sign(keyNamed(string(guangdong) + " head")))
}

func (x *attacker) push(m wire.Push) {
	_, _ = x.peer.sendRaw(x.w.at[shanghai], wire.HeadProtocol, func(s network.Stream) { _ = wire.Write(s, &m) })
}

func (x *attacker) pushHead(raw []byte) { x.push(wire.Push{Head: raw}) }

// sendExchange sends a summary and heads in an exchange.
func (x *attacker) sendExchange(summary wire.Summary, heads ...[]byte) {
	_, _ = x.peer.sendRaw(x.w.at[shanghai], wire.ExchangeProtocol, func(s network.Stream) {
		if wire.Write(s, &summary) == nil && wire.Read(s, s.Scope(), new(wire.ExchangeResponse)) == nil {
			_ = wire.Write(s, &wire.ExchangeRest{Heads: heads})
			_ = s.CloseWrite()
		}
	})
}

// serveNationalLists makes the peer answer for national lists.
func (x *attacker) serveNationalLists(lists ...[]byte) {
	respondWith(x.peer, wire.NationalProtocol, func(*wire.NationalRequest) wire.Message {
		return &wire.NationalResponse{Lists: lists}
	})
}

// editEnvelope returns an envelope with another payload type, payload or signatures.
func editEnvelope(raw []byte, edit func(*dsse.Envelope)) []byte {
	e := must(dsse.Parse(raw, 1<<20))
	edit(e)
	return must(e.Marshal())
}

// thirdPartyStateDigest returns a digest of a view, excluding proofs of equivocation and the data
// of 310000 and 330000.
func thirdPartyStateDigest(view *registry.View) trust.Digest {
	var b strings.Builder
	fmt.Fprintf(&b, "%d %s %v\n", view.National.Sequence, view.National.Digest, view.IsContested)
	for _, code := range view.ProvinceCodes() {
		p := view.Provinces[code]
		if code == shanghai || code == zhejiang {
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

func refusedWith(code trust.RefusalCode) (counter, label string) {
	return "refusals_total", "code=" + string(code)
}

func rejectedWith(reason string) (counter, label string) {
	return "rejected_total", "reason=" + reason
}

// newRow returns a function that completes a hostileRow with the counter that the attack must
// increase. Its arguments usually come from refusedWith or rejectedWith.
func newRow(name string, does func(x *attacker)) func(counter, label string) hostileRow {
	return func(counter, label string) hostileRow {
		return hostileRow{name: name, attack: does, counter: counter, label: label}
	}
}

func (r hostileRow) withEvidence() hostileRow {
	r.wantEvidence = true
	return r
}

// In each row, a peer of Guangdong with a stolen head key attacks Shanghai. Shanghai's state must
// not change, except for a proof of equivocation, and Shanghai must stay in sync with Zhejiang. An
// attack that can be detected must be counted in the row's metric. Names in brackets are those of
// the TUF conformance suite with the same meaning.
func TestHostileTable(t *testing.T) {
	for _, rows := range [][]hostileRow{rollbackRows(), signatureRows(), malformedRows(), nationalRows(), relayRows()} {
		for _, row := range rows {
			t.Run(row.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w, attacker := startWorldWithAttacker(t)
					before := thirdPartyStateDigest(w.at[shanghai].reg.View())

					go row.attack(attacker)
					advanceClock(200 * time.Millisecond)
					w.at[zhejiang].reg.appendAndSignHead(smallLeafAt(0))
					w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
					advanceClock(time.Second)
					w.at[shanghai].assertHasLatestHeadOf(zhejiang)
					w.at[zhejiang].assertHasLatestHeadOf(shanghai)
					advanceClock(time.Minute)

					if after := thirdPartyStateDigest(w.at[shanghai].reg.View()); after != before {
						t.Errorf("digest of the state = %s, want %s as before", after.Short(), before.Short())
					}

					if got := w.at[shanghai].stateOf(guangdong).Equivocation != nil; got != row.wantEvidence {
						t.Errorf("a proof of contradiction is kept = %v, want %v", got, row.wantEvidence)
					}

					if got := w.at[shanghai].counterValue(row.counter, row.label); !row.isUncounted && got == 0 {
						t.Errorf("%s{%s} = 0, want it counted", row.counter, row.label)
					}

					assertMetricLabelsAreKnown(t, w.at[shanghai])
				})
			})
		}
	}
}

// startWorldWithAttacker starts Shanghai and Zhejiang. Both have national list 2 and Guangdong's
// second head, with its trust list and two leaves.
func startWorldWithAttacker(t *testing.T) (*world, *attacker) {
	w := newWorld(t, shanghai, zhejiang, guangdong)
	x := &attacker{t: t, w: w, peer: w.at[guangdong]}
	w.addAndLinkHosts()
	second := w.signNextNational(func(*national.List) {})
	for _, code := range w.provinces {
		if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
			t.Fatal(err)
		}
	}

	x.peer.reg.signNextList(func(*list.List) {}) // number 2
	x.peer.reg.appendAndSignHead(smallLeafAt(0))
	x.peer.reg.appendAndSignHead(smallLeafAt(1))
	x.acceptedHead = x.peer.reg.View().Provinces[guangdong].Head
	first := registry.Update{
		Province: guangdong,
		Head:     x.acceptedHead.Raw,
		List:     x.peer.reg.View().Provinces[guangdong].List.ReadRaw(),
		Leaves:   must(x.peer.reg.Leaves(guangdong, 0, 2, 1<<20)),
	}
	for _, code := range []trust.Province{shanghai, zhejiang} {
		if err := w.at[code].reg.AcceptUpdate(t.Context(), first); err != nil {
			t.Fatal(err)
		}
	}

	// only the attack and pushes happen
	w.at[shanghai].exchangeInterval = time.Hour
	w.at[zhejiang].exchangeInterval = time.Hour
	w.at[shanghai].start()
	w.at[zhejiang].start()
	advanceClock(10 * time.Second)
	return w, x
}

// assertMetricLabelsAreKnown checks that no peer has added a label value to the metrics of c.
func assertMetricLabelsAreKnown(t *testing.T, c *cluster) {
	t.Helper()
	for _, label := range c.labelValues("rejected_total", "reason") {
		if !slices.Contains(boundedReasons, label) {
			t.Errorf("rejected_total has reason %q, which is not of the closed set", label)
		}
	}

	for _, label := range c.labelValues("refusals_total", "province") {
		knownLabels := []string{string(shanghai), string(zhejiang), string(guangdong), otherProvinceLabel}
		if !slices.Contains(knownLabels, label) {
			t.Errorf("refusals_total has province %q, which a peer made up", label)
		}
	}
}

// labelValues returns the values that a label of a counter has.
func (c *cluster) labelValues(name, label string) (values []string) {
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
