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
	// defaultHandle is the handle of the credential that most vectors ask about.
	defaultHandle = trusttest.Handle{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}

	keyring trusttest.Keyring
	cache   = map[string]any{} // see memoize
)

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

// key returns the key with the given name. The key is the same in all vectors of a run.
func key(name string) *sm2sig.PrivateKey { return keyring.Key(name) }

// memoize returns the first value that was created under name. Signatures and serial numbers are
// random, so reusing them makes the files differ only where their definitions do. The caller must
// not modify the value.
func memoize[T any](name string, create func() T) T {
	if _, ok := cache[name]; !ok {
		cache[name] = create()
	}

	return cache[name].(T)
}

// A world is a coordinator and its provinces, and the vector that records what they offer to the
// reader. It starts with Shanghai admitted, and nothing signed. Its chain of national lists, like a
// province's lists and heads, contains only what the reader is expected to have accepted.
type world struct {
	*trusttest.World
	*province // Shanghai

	// clock is the reader's time at the next input or query, and the time at which documents are
	// issued.
	clock  trust.Time
	vector vector.Vector
	// readerVersion is the format version that the reader must implement. See forVersion2.
	readerVersion int
}

func newWorld() *world {
	root := memoize("root", func() *trusttest.CA {
		return trusttest.NewWorld(trusttest.Config{Time: start, Keys: &keyring}).Root
	})

	// A vector states any later version explicitly, so that it does not depend on the default.
	policy := national.DefaultPolicy()
	policy.FormatVersion = 1
	w := &world{
		World: trusttest.NewWorld(trusttest.Config{
			Time:   start,
			Keys:   &keyring,
			Roots:  [][]byte{root.Certificate.Raw},
			Policy: policy,
		}),
		clock:         start,
		readerVersion: 1,
	}
	w.Root = root
	w.province = w.admitProvince(shanghai)
	return w
}

// offerDefaults offers the first national list, and Shanghai's first head with its first trust
// list.
func (w *world) offerDefaults() {
	w.offerNational(accepted)
	w.offerHead(accepted)
}

// signNational signs the successor of the list in force, or the first list.
func (w *world) signNational(edits ...edit) document {
	var prev *national.Document
	if len(w.NationalLists) > 0 {
		prev = w.National()
	}

	return w.signSuccessor(prev, edits...)
}

// signSuccessor signs the successor of prev, or the first list if prev is nil.
func (w *world) signSuccessor(prev *national.Document, edits ...edit) document {
	l := w.DraftNational(prev)
	l.Issued = w.clock
	l.NextUpdate = w.clock + 30*day
	if prev == nil {
		l.Keys = memoize("national keys", func() []national.Key { return l.Keys })
	}

	return signDocument(national.PayloadType, l, w.NationalKeys[:2], edits...)
}

// offerNational signs the next national list and offers it. expect is either accepted or a refusal
// code.
func (w *world) offerNational(expect trust.RefusalCode, edits ...edit) document {
	d := w.signNational(edits...)
	w.offerSignedNational(expect, d)
	return d
}

// offerSignedNational offers a national list. The first list is pinned, unless the vector already
// has a pin.
func (w *world) offerSignedNational(expect trust.RefusalCode, doc document) {
	if w.vector.Pin.IsZero() {
		w.vector.Pin = doc.digest
	}

	w.offer(expect, vector.Input{NationalList: doc.raw})
	if expect != accepted {
		return
	}

	if parsed := must(national.Read(doc.raw)); len(w.NationalLists) == 0 || parsed.Sequence > w.National().Sequence {
		w.RecordNational(parsed)
	}
}

func (w *world) offer(expect trust.RefusalCode, input vector.Input) {
	input.Expect = string(expect)
	input.Clock = w.clock
	w.vector.Inputs = append(w.vector.Inputs, input)
}

// padTo pads the document of the last input to a size in bytes.
func (w *world) padTo(size int) { w.vector.Inputs[len(w.vector.Inputs)-1].PadTo = size }

// want sets the query and its expected result and reason. The methods below call it. Optional
// members are set directly in w.vector.
func (w *world) want(q vector.Query, result, reason string) {
	w.vector.Query = q
	w.vector.Result = result
	w.vector.Reason = reason
}

// statusQuery returns a query for the status that the first authority gives the credential with the
// default handle.
func (p *province) statusQuery() vector.Query {
	return vector.Query{Status: &vector.Status{
		Province:  p.Code,
		Authority: p.authority.Code,
		Kind:      statuslog.KindCredential,
		Handle:    hex.EncodeToString(defaultHandle[:]),
	}}
}

// wantStatus expects a state of the credential with the default handle, and the province's
// standing.
func (p *province) wantStatus(status string, since trust.Time, standing string) {
	p.w.want(p.statusQuery(), status, standing)
	p.w.vector.Since = since
}

// wantStanding expects the given standing for the province, and no state for the default
// credential.
func (p *province) wantStanding(standing string) { p.wantStatus(vector.None, 0, standing) }

// wantUnavailable expects that the reader cannot report any status for the province.
func (p *province) wantUnavailable() { p.wantStatus(vector.Unavailable, 0, vector.Unavailable) }

// wantAnchor expects the result of an anchor, and its refusal code or "".
func (p *province) wantAnchor(id, result string, code trust.RefusalCode) {
	p.w.want(vector.Query{Anchor: &vector.Anchor{Province: p.Code, ID: id}}, result, string(code))
}

// finish returns the vector. An input keeps its own clock only if that differs from the query's.
func (w *world) finish() *vector.Vector {
	w.vector.Version = vector.FormatVersion
	w.vector.Clock = w.clock
	for i := range w.vector.Inputs {
		if input := &w.vector.Inputs[i]; input.Clock == w.clock {
			input.Clock = 0
		}
	}

	return &w.vector
}
