package consensus_test

import (
	"cmp"
	"encoding/hex"
	"maps"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// readerVersionLimits names the vectors that describe a reader without the newest format version,
// and the newest version of that reader. All other vectors must pass without a limit.
var readerVersionLimits = map[string]int{
	"core/F4-version-2.json":                 1,
	"credentials/V1-version-2-in-force.json": 1,
}

// TestVectors offers the inputs of each file in docs/vectors to the registry of a new mirror, and
// answers its query from that registry.
func TestVectors(t *testing.T) {
	all, err := vector.ReadAll(os.DirFS("../docs/vectors"))
	if err != nil {
		t.Fatal(err)
	}

	for _, path := range slices.Sorted(maps.Keys(all)) {
		t.Run(path, func(t *testing.T) {
			v := all[path]
			r := openEmptyMirrorFor(t, v, readerVersionLimits[path])
			defer r.Close()

			for i, in := range v.Inputs {
				r.clock.Store(int64(cmp.Or(in.Clock, v.Clock)))
				got := vector.Accepted
				err := r.acceptInput(&in)
				if refusal, ok := trust.AsRefusal(err); ok {
					got = string(refusal.Code)
				} else if err != nil {
					t.Fatalf("input %d: %v, want %s", i, err, in.Expect)
				}

				if got != in.Expect {
					t.Fatalf("input %d: %s (%v), want %s", i, got, err, in.Expect)
				} else if err != nil {
					t.Logf("input %d: %v", i, err)
				}
			}

			r.clock.Store(int64(v.Clock))
			if got, want := r.answerQuery(v.Query), (vectorAnswer{v.Result, v.Reason, v.Since}); got != want {
				t.Errorf("answer = %+v, want %+v", got, want)
			}
		})
	}
}

// openEmptyMirrorFor opens a mirror with the pin and the subject keys of v. A maxFormatVersion of 0
// means the newest version.
func openEmptyMirrorFor(t *testing.T, v *vector.Vector, maxFormatVersion int) *vectorReader {
	r := &vectorReader{t: t, keys: map[trust.Digest]*statuslog.SubjectKey{}}
	for _, secret := range v.SubjectKeys {
		key, err := statuslog.ReadSubjectKey(secret)
		r.assertNoError(err)
		r.keys[key.Digest()] = key
	}

	var err error
	r.Registry, err = standalone.Open(standalone.Config{
		Dir:   "/mirror",
		Pin:   v.Pin,
		FS:    vfs.NewMem(),
		Clock: func() time.Time { return r.now().Std() },
		Exit:  func(code int) { t.Errorf("the mirror exits with %d", code) },

		MaxFormatVersion: maxFormatVersion,
	})
	r.assertNoError(err)
	return r
}

// A vectorReader is the reader to which a vector is offered.
type vectorReader struct {
	*standalone.Registry
	t     *testing.T
	clock atomic.Int64
	keys  map[trust.Digest]*statuslog.SubjectKey
}

func (r *vectorReader) SubjectKey(digest trust.Digest) *statuslog.SubjectKey { return r.keys[digest] }

func (r *vectorReader) now() trust.Time { return trust.Time(r.clock.Load()) }

func (r *vectorReader) assertNoError(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *vectorReader) nationalList() *national.Document {
	n := r.View().National
	if n == nil {
		r.t.Fatal("the vector needs a national list")
	}

	return n
}

// A vectorAnswer is the part of a vector that follows its query.
type vectorAnswer struct {
	Result, Reason string
	Since          trust.Time
}

func (r *vectorReader) acceptInput(in *vector.Input) error {
	ctx := r.t.Context()
	switch {
	case in.NationalList != nil:
		return r.AcceptNationalLists(ctx, [][]byte{in.Document()})
	case in.Head != nil:
		u := registry.Update{Province: in.Province, Head: in.Document(), List: in.TrustList, Leaves: in.Leaves}
		if p := r.View().Provinces[in.Province]; p != nil {
			u.FirstLeafIndex = p.Log.Size
		}

		return r.AcceptUpdate(ctx, u)
	}

	file, err := evidence.Read(in.Document())
	if err != nil {
		return err
	}

	for _, proof := range file.Proofs {
		// A registry learns of a fork of the national list from the rival list itself.
		if proof.Kind == evidence.KindNationalLists && r.View().National != nil {
			_, err = proof.Verify(r.nationalList())
		} else {
			err = r.AcceptProof(ctx, proof)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

func (r *vectorReader) answerQuery(q vector.Query) vectorAnswer {
	tx := r.ReadTx()
	defer tx.Close()

	switch {
	case q.Status != nil:
		return r.queryStatus(tx, q.Status, q.ValidAt)
	case q.Anchor != nil:
		return r.queryAnchor(tx.View.Provinces[q.Anchor.Province], q.Anchor.ID)
	case q.Receipt != nil:
		return r.queryReceipt(q.Receipt)
	}

	return r.queryVerdict(tx, q)
}

func (r *vectorReader) queryStatus(tx *state.ReadTx, q *vector.Status, validAt trust.Time) vectorAnswer {
	unavailable := vectorAnswer{Result: vector.Unavailable, Reason: vector.Unavailable}
	log, err := tx.Log(r.t.Context(), q.Province, r.now())
	if _, refused := trust.AsRefusal(err); refused {
		r.t.Log(err)
		return unavailable
	}

	r.assertNoError(err)
	subjects := []trust.Subject{q.Subject}
	missing := 0
	if q.Handle != "" {
		subjects[0] = statuslog.HandleSubject(must(hex.DecodeString(q.Handle)))
	} else if q.Identifier != "" {
		subjects, missing = log.Province.Subjects(r, q.Identifier)
	}

	if missing > 0 || len(subjects) == 0 {
		return unavailable
	}

	entries, err := log.Events(q.Authority, q.Kind, subjects...)
	r.assertNoError(err)
	s, err := log.State(entries, cmp.Or(validAt, log.Now))
	r.assertNoError(err)
	if s.Status == 0 {
		return vectorAnswer{Result: vector.None, Reason: string(log.Standing)}
	}

	return vectorAnswer{s.Status.String(), string(log.Standing), s.Since}
}

func (r *vectorReader) queryAnchor(p *registry.Province, id string) vectorAnswer {
	if p.HasUsableList() {
		e := p.List.LoadAll()
		if slices.ContainsFunc(e.Anchors, func(a *list.AcceptedAnchor) bool { return a.ID == id }) {
			return vectorAnswer{Result: vector.Counts}
		}

		hasID := func(a list.RefusedAnchor) bool { return a.Entry.ID == id }
		if i := slices.IndexFunc(e.RefusedAnchors, hasID); i >= 0 {
			r.t.Log(e.RefusedAnchors[i].Detail)
			return vectorAnswer{Result: vector.Rejected, Reason: string(e.RefusedAnchors[i].Code)}
		}
	}

	return vectorAnswer{Result: vector.Unavailable}
}

func (r *vectorReader) queryReceipt(envelope []byte) vectorAnswer {
	f := receipt.Check(envelope, &r.nationalList().List, budget.New(verdict.MaxWork, nil))
	r.t.Log(f.Detail)
	return vectorAnswer{Result: string(f.Outcome)}
}

func (r *vectorReader) queryVerdict(tx *state.ReadTx, q vector.Query) vectorAnswer {
	in := verdict.Input{
		Request:     verdict.Request{ValidAt: q.ValidAt, AcceptStale: q.AcceptStale},
		Now:         r.now(),
		SubjectKeys: r,
		Budget:      budget.New(verdict.MaxWork, nil),
	}
	var v *verdict.Verdict
	if c, err := formats.Read(string(q.Credential), in.Budget); err != nil {
		v = verdict.JudgeReadError(tx.View, err, in)
	} else {
		if c.Format != q.Format {
			r.t.Errorf("the credential has the format %s, want %s", c.Format, q.Format)
		}

		v = verdict.Judge(tx.View, tx, c, in)
	}

	for _, reason := range v.Reasons {
		r.t.Logf("%s: %s", reason.Code, reason.Detail)
	}

	answer := vectorAnswer{Result: string(v.Result)}
	if len(v.Reasons) > 0 {
		answer.Reason = string(v.Reasons[0].Code)
	}

	return answer
}
