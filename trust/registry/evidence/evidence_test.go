package evidence_test

import (
	"crypto/rand"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/statuslog/statuslogtest"
)

const start trust.Time = 1_800_000_000

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

type world struct {
	coordinator, listKey, headKey *sm2sig.PrivateKey
	list                          *national.List
	doc                           *national.Document
}

func newWorld() *world {
	w := &world{
		coordinator: must(sm2sig.Generate(nil)),
		listKey:     must(sm2sig.Generate(nil)),
		headKey:     must(sm2sig.Generate(nil)),
	}
	w.list = &national.List{
		Version:    1,
		Sequence:   1,
		Issued:     start,
		NextUpdate: start + 1000,
		Operator:   "x",
		Threshold:  1,
		Policy:     national.DefaultPolicy(),
		Keys:       []national.Key{must(national.NewKey(w.coordinator, national.RoleNational, ""))},
		Roots: [][]byte{
			must(certs.CreateSelfSigned(rand.Reader, certs.Template{
				CommonName: "root",
				IsCA:       true,
				NotBefore:  start,
				NotAfter:   start + 1000,
			}, w.coordinator)),
		},
		Provinces: []national.Province{{
			Code:          "310000",
			NameZH:        "x",
			NameEN:        "x",
			Status:        national.Admitted,
			Since:         start,
			History:       []national.Period{},
			Epoch:         1,
			ListKeys:      []national.Key{must(national.NewKey(w.listKey, national.RoleList, "310000"))},
			ListThreshold: 1,
			HeadKeys:      []national.Key{must(national.NewKey(w.headKey, national.RoleHead, "310000"))},
			Algorithms:    []string{"SM2"},
			Types:         []string{"x"},
			Peers:         []national.Peer{},
		}},
	}
	w.doc = w.signNational(w.list)
	return w
}

func (w *world) signNational(l *national.List) *national.Document {
	return must(national.Read(must(l.Sign(w.coordinator))))
}

func (w *world) signHead(sequence uint64, leaves [][]byte, change func(*head.Head), key *sm2sig.PrivateKey) []byte {
	tree := statuslog.NewTree()
	for _, leaf := range leaves {
		tree.Append(leaf)
	}

	h := head.Head{
		Version:      1,
		Province:     "310000",
		Epoch:        1,
		Sequence:     sequence,
		Issued:       start + trust.Time(sequence),
		TrustList:    head.ListRef{Number: 2, Digest: trust.Digest{1}},
		Log:          national.LogState{Size: tree.Size(), Root: tree.Root()},
		NationalList: head.NationalRef{Sequence: 1, Digest: w.doc.Digest},
	}
	if change != nil {
		change(&h)
	}

	return must(h.Sign(key))
}

func newLeaves(n int, label byte) (all [][]byte) {
	for i := range n {
		all = append(
			all,
			statuslog.Leaf{Position: uint64(i), Recorded: start, RawBatch: []byte{label, byte(i)}}.Marshal(),
		)
	}

	return all
}

func refusalCode(err error) trust.RefusalCode {
	if err == nil {
		return ""
	}

	if r, ok := trust.AsRefusal(err); ok {
		return r.Code
	}

	return "error"
}

// A national list suffices to verify each kind of proof, and incomplete proofs are rejected.
// signHead takes a sequence number, the log's leaves, an optional change and a key. By default a
// head names trust list 2.
func TestProofs(t *testing.T) {
	w := newWorld()
	stranger := must(sm2sig.Generate(nil))
	a := newLeaves(3, 'a')
	forked := append(newLeaves(2, 'a'), newLeaves(5, 'b')[2:]...)
	first := w.signHead(1, a, nil, w.headKey)
	againstFirst := func(b []byte) evidence.Proof {
		return evidence.Proof{Kind: evidence.KindHeads, Province: "310000", A: first, B: b}
	}

	fork := evidence.Proof{
		Kind:     evidence.KindLeaves,
		Province: "310000",
		A:        first,
		B:        w.signHead(2, forked, nil, w.headKey),
		Fork:     statuslogtest.FindFork(t, a, forked),
	}
	rival := *w.list
	rival.Operator = "y"
	other := w.signNational(&rival)
	second := *w.list
	second.Sequence = 2
	second.Previous = w.doc.Digest
	secondRival := second
	secondRival.Operator = "y"
	for _, test := range []struct {
		name  string
		proof evidence.Proof
		want  trust.RefusalCode
	}{
		{
			"same sequence, other payload",
			againstFirst(w.signHead(1, a, func(h *head.Head) { h.Issued++ }, w.headKey)),
			"",
		},
		{
			"higher sequence, lower list",
			againstFirst(w.signHead(2, a, func(h *head.Head) { h.TrustList.Number = 1 }, w.headKey)),
			"",
		},
		{"higher sequence, smaller log", againstFirst(w.signHead(2, a[:2], nil, w.headKey)), ""},
		{
			"same list version, other digest",
			againstFirst(w.signHead(2, a, func(h *head.Head) { h.TrustList.Digest = trust.Digest{2} }, w.headKey)),
			"",
		},
		{"same size, other root", againstFirst(w.signHead(2, newLeaves(3, 'b'), nil, w.headKey)), ""},
		{"two leaves at one index", fork, ""},
		{
			"two national lists, one of them known",
			evidence.Proof{Kind: evidence.KindNationalLists, A: w.doc.Raw, B: other.Raw},
			"",
		},
		{
			"two national lists after the known one",
			evidence.Proof{
				Kind: evidence.KindNationalLists,
				A:    w.signNational(&second).Raw,
				B:    w.signNational(&secondRival).Raw,
			},
			"",
		},

		{"no contradiction", againstFirst(w.signHead(2, a, nil, w.headKey)), trust.Malformed},
		{"same head", againstFirst(first), trust.Malformed},
		{
			"another epoch",
			againstFirst(w.signHead(1, a, func(h *head.Head) { h.Epoch = 2 }, w.headKey)),
			trust.Malformed,
		},
		{"a stranger's head", againstFirst(w.signHead(1, nil, nil, stranger)), trust.UnknownKey},
		{"a list key's head", againstFirst(w.signHead(1, nil, nil, w.listKey)), trust.UnknownKey},
		{"no head", againstFirst([]byte("{}")), trust.Malformed},
		{
			"longer log without a fork",
			evidence.Proof{Kind: evidence.KindHeads, Province: "310000", A: first, B: fork.B},
			trust.Malformed,
		},
		{
			"fork of another head",
			evidence.Proof{
				Kind:     evidence.KindLeaves,
				Province: "310000",
				A:        first,
				B:        w.signHead(2, newLeaves(5, 'a'), nil, w.headKey),
				Fork:     fork.Fork,
			},
			trust.RootMismatch,
		},
		{
			"unknown province",
			evidence.Proof{Kind: evidence.KindHeads, Province: "330000", A: first, B: first},
			trust.UnknownProvince,
		},
		{
			"fork without leaves",
			evidence.Proof{Kind: evidence.KindLeaves, Province: "310000", A: first, B: fork.B},
			trust.Malformed,
		},
		{"unknown kind", evidence.Proof{Kind: "x", A: first, B: first}, trust.Malformed},
		{
			"one national list twice",
			evidence.Proof{Kind: evidence.KindNationalLists, A: w.doc.Raw, B: w.doc.Raw},
			trust.Malformed,
		},
		{
			"national lists that follow each other",
			evidence.Proof{Kind: evidence.KindNationalLists, A: w.doc.Raw, B: w.signNational(&second).Raw},
			trust.Malformed,
		},
		{
			"a national list by a stranger",
			evidence.Proof{Kind: evidence.KindNationalLists, A: w.doc.Raw, B: must(rival.Sign(stranger))},
			trust.ThresholdMissed,
		},
	} {
		reason, err := test.proof.Verify(w.doc)
		if refusalCode(err) != test.want || (reason == "") != (err != nil) {
			t.Errorf("%s: Verify() = %q, %v, want %q", test.name, reason, err, test.want)
		}

		if test.want != "" {
			continue
		}

		raw := must((&evidence.File{Version: 1, Proofs: []evidence.Proof{test.proof}}).Marshal())
		f, err := evidence.Read(raw)
		if err != nil || len(f.Proofs) != 1 {
			t.Errorf("%s: Read(Marshal()) = %v, %v, want one proof", test.name, f, err)
			continue
		}

		if _, err := f.Proofs[0].Verify(w.doc); err != nil {
			t.Errorf("%s: Verify() after Read = %v, want no error", test.name, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	w := newWorld()
	f.Add([]byte(`{"formatVersion":1,"proofs":[]}`))
	f.Add(
		must(
			(&evidence.File{
				Version: 1,
				Proofs:  []evidence.Proof{{Kind: evidence.KindHeads, Province: "310000", A: []byte{1}, B: []byte{2}}},
			}).Marshal(),
		),
	)
	f.Fuzz(func(t *testing.T, raw []byte) {
		file, err := evidence.Read(raw)
		if err != nil {
			return
		}

		for _, p := range file.Proofs {
			if _, err := p.Verify(w.doc); err == nil {
				t.Errorf("Verify(%q) = no error, want a refusal: nobody signed it", raw)
			}
		}
	})
}
