package audit

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// underAny returns nil if check accepts any entry, and otherwise the error for the newest one.
func underAny(entries []*national.Province, check func(*national.Province) error) error {
	first := errors.New("no national list names the province")
	for i, e := range entries {
		err := check(e)
		if err == nil {
			return nil
		}

		if i == 0 {
			first = err
		}
	}

	return first
}

// lists verifies every stored trust list of the province.
func (a *Auditor) lists(ctx context.Context, v *store.View, code trust.Province, entries []*national.Province) error {
	return eachList(v, code, func(l *list.Document) error {
		if err := underAny(entries, l.CheckSigned); err != nil {
			return faulty(err, "trust list %d of %s (%s)", l.Number, code, l.Digest.Short())
		}

		return a.verified(ctx, entries[0].ListThreshold)
	})
}

// eachList calls f with each current or past trust list of a province.
func eachList(v *store.View, code trust.Province, f func(*list.Document) error) error {
	var inner error
	lower, upper := store.Lists(code)
	err := v.Scan(lower, upper, func(key, raw []byte) error {
		l, err := state.ReadList(raw)
		if err != nil {
			inner = faulty(err, "a trust list of %s", code)
			return inner
		}

		if string(key) != string(store.ListKey(code, l.Digest)) || l.Province != code {
			inner = faulty(errors.New("it is stored under another digest or province"), "trust list %d of %s (%s)",
				l.Number, code, l.Digest.Short())
			return inner
		}

		inner = f(l)
		return inner
	})
	if err != nil && inner == nil {
		return faulty(err, "the trust lists of %s", code)
	}

	return inner
}

// heads verifies the province's head, and both heads of a proof that it contradicted itself.
func (a *Auditor) heads(ctx context.Context, v *store.View, code trust.Province, entries []*national.Province) error {
	docs, err := state.EquivocationHeads(v, code)
	if err != nil {
		return faulty(err, "the proof of a contradiction of %s", code)
	}

	raw, err := v.Load(store.HeadKey(code))
	if err != nil {
		return faulty(err, "the head of %s", code)
	}

	if raw != nil {
		d, err := head.Read(raw)
		if err != nil {
			return faulty(err, "the head of %s", code)
		}

		docs = append(docs, d)
	}

	for _, d := range docs {
		if err := underAny(entries, d.CheckSigned); err != nil {
			return faulty(err, "head %d of %s in epoch %d", d.Sequence, code, d.Epoch)
		}

		if err := a.verified(ctx, 1); err != nil {
			return err
		}
	}

	return nil
}

// statusKeys returns the status keys of all stored trust lists of the province.
func statusKeys(v *store.View, code trust.Province) (map[trust.KeyID]*sm2sig.PublicKey, error) {
	keys := map[trust.KeyID]*sm2sig.PublicKey{}
	err := eachList(v, code, func(l *list.Document) error {
		for _, key := range l.AllStatusKeys() {
			keys[key.ID()] = key
		}

		return nil
	})

	return keys, err
}

// findings re-evaluates a province's trust list in force and compares the result with the leader's
// stored findings. It verifies about one signature per anchor without pausing.
func (a *Auditor) findings(ctx context.Context, v *store.View, code trust.Province, n *national.Document) error {
	stored, err := state.LoadListFacts(v, code)
	if err != nil || stored == nil || n == nil {
		return err
	}

	entry, listed := n.Province(code)
	if !listed {
		return nil
	}

	fault := func(err error) error {
		return faulty(err, "the findings of trust list %d of %s (%s)",
			stored.Summary.Number, code, stored.Summary.Digest.Short())
	}

	raw, err := v.Load(store.ListKey(code, stored.Summary.Digest))
	if err != nil {
		return fault(err)
	}

	if raw == nil {
		return fault(errors.New("the list is missing"))
	}

	begun := time.Now()
	l, err := state.ReadList(raw)
	if err != nil {
		return fault(err)
	}

	if err := state.CheckListFacts(stored, state.EvaluateList(l, entry, n.Roots)); err != nil {
		return fault(err)
	}

	if err := a.throttle(ctx, time.Since(begun)); err != nil {
		return err
	}

	return a.verified(ctx, len(l.List.Anchors))
}
