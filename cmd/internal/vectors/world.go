package main

import (
	"encoding/hex"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

const (
	shanghai trust.Province = "310000" // in every world
	zhejiang trust.Province = "330000" // for vectors that need a second province

	anchorID       = "police"
	credentialType = "11100000000013127D001" // 居民身份证

	accepted = vector.Accepted

	hour trust.Time = 60 * 60
	day             = trusttest.Day
)

var (
	start = trust.TimeOf(time.Date(2027, 1, 15, 8, 0, 0, 0, time.UTC))
	// of the credential that most vectors ask about
	handle = trusttest.Handle{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}

	keyring trusttest.Keyring
	made    = map[string]any{} // see shared
)

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

// key returns the key with a name. It is the same in all vectors of a run.
func key(name string) *sm2sig.PrivateKey { return keyring.Key(name) }

// shared returns the first value that was made under a name. Signatures and serial numbers are
// random; sharing them makes the files differ only where their definitions do. The caller must not
// modify the value.
func shared[T any](name string, create func() T) T {
	if _, ok := made[name]; !ok {
		made[name] = create()
	}

	return made[name].(T)
}

// A world is a coordinator and its provinces, and the vector that records what they offer to the
// reader. It starts with Shanghai admitted, and nothing signed. Its chain of national lists, like a
// province's lists and heads, has what the reader is expected to have accepted.
type world struct {
	*trusttest.World
	*province // Shanghai

	clock trust.Time // the reader's, at the next input or query; also the time at which documents are issued
	v     vector.Vector
}

func newWorld() *world {
	root := shared("root", func() *trusttest.CA {
		return trusttest.NewWorld(trusttest.Config{Time: start, Keys: &keyring}).Root
	})

	w := &world{
		World: trusttest.NewWorld(trusttest.Config{Time: start, Keys: &keyring, Roots: [][]byte{root.Certificate.Raw}}),
		clock: start,
	}
	w.Root = root
	w.province = w.admit(shanghai)
	return w
}

// begin offers the first national list, and Shanghai's first head with its first trust list.
func (w *world) begin() {
	w.national(accepted)
	w.head(accepted)
}

// signNational signs the successor of the list in force, or the first list.
func (w *world) signNational(edits ...edit) document {
	var prev *national.Document
	if len(w.NationalLists) > 0 {
		prev = w.National()
	}

	return w.signAfter(prev, edits...)
}

// signAfter signs the successor of prev, or the first list if prev is nil.
func (w *world) signAfter(prev *national.Document, edits ...edit) document {
	l := w.DraftNational(prev)
	l.Issued = w.clock
	l.NextUpdate = w.clock + 30*day
	if prev == nil {
		l.Keys = shared("national keys", func() []national.Key { return l.Keys })
	}

	return sign(national.PayloadType, l, w.NationalKeys[:2], edits...)
}

// national signs the next national list and offers it. expect is accepted or a refusal code.
func (w *world) national(expect trust.RefusalCode, edits ...edit) document {
	d := w.signNational(edits...)
	w.offerNational(expect, d)
	return d
}

// offerNational offers a national list. The first one is pinned, unless the vector has a pin.
func (w *world) offerNational(expect trust.RefusalCode, d document) {
	if w.v.Pin.IsZero() {
		w.v.Pin = d.digest
	}

	w.offer(expect, vector.Input{NationalList: d.raw})
	if expect != accepted {
		return
	}

	if read := must(national.Read(d.raw)); len(w.NationalLists) == 0 || read.Sequence > w.National().Sequence {
		w.RecordNational(read)
	}
}

func (w *world) offer(expect trust.RefusalCode, in vector.Input) {
	in.Expect = string(expect)
	in.Clock = w.clock
	w.v.Inputs = append(w.v.Inputs, in)
}

// padTo pads the document of the last input to a size in bytes.
func (w *world) padTo(size int) { w.v.Inputs[len(w.v.Inputs)-1].PadTo = size }

// want sets the query and its expected result and reason. The methods below call it, and w.v has
// the optional members.
func (w *world) want(q vector.Query, result, reason string) {
	w.v.Query = q
	w.v.Result = result
	w.v.Reason = reason
}

// statusQuery asks the first authority about the credential with the usual handle.
func (p *province) statusQuery() vector.Query {
	return vector.Query{Status: &vector.Status{
		Province:  p.Code,
		Authority: p.authority.Code,
		Kind:      statuslog.KindCredential,
		Handle:    hex.EncodeToString(handle[:]),
	}}
}

// wantStatus expects a state of the credential with the usual handle, and the province's standing.
func (p *province) wantStatus(status string, since trust.Time, standing string) {
	p.w.want(p.statusQuery(), status, standing)
	p.w.v.Since = since
}

// wantStanding expects the province's standing, and no state of that credential.
func (p *province) wantStanding(standing string) { p.wantStatus(vector.None, 0, standing) }

// wantUnavailable expects that the reader can state no status of the province.
func (p *province) wantUnavailable() { p.wantStatus(vector.Unavailable, 0, vector.Unavailable) }

// wantAnchor expects the result of an anchor, and its refusal code or "".
func (p *province) wantAnchor(id, result string, code trust.RefusalCode) {
	p.w.want(vector.Query{Anchor: &vector.Anchor{Province: p.Code, ID: id}}, result, string(code))
}

// finish returns the vector. Only inputs at another time than the query keep their clock.
func (w *world) finish() *vector.Vector {
	w.v.Version = vector.FormatVersion
	w.v.Clock = w.clock
	for i := range w.v.Inputs {
		if in := &w.v.Inputs[i]; in.Clock == w.clock {
			in.Clock = 0
		}
	}

	return &w.v
}
