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

// checkAgainstAnyEntry returns nil if check accepts any entry, and otherwise the error for the
// newest one.
func checkAgainstAnyEntry(entries []*national.Province, check func(*national.Province) error) error {
	firstErr := errors.New("the province is not in any national list")
	for i, e := range entries {
		err := check(e)
		if err == nil {
			return nil
		}

		if i == 0 {
			firstErr = err
		}
	}

	return firstErr
}

// auditTrustLists verifies every stored trust list of the province.
func (a *Auditor) auditTrustLists(
	ctx context.Context,
	v *store.View,
	province trust.Province,
	entries []*national.Province,
) error {
	return eachList(v, province, func(l *list.Document) error {
		if err := checkAgainstAnyEntry(entries, l.CheckSigned); err != nil {
			return newVerificationError(err, "trust list %d of %s (%s)", l.Number, province, l.Digest.Short())
		}

		return a.chargeSignatures(ctx, entries[0].ListThreshold)
	})
}

// eachList calls f with each current or past trust list of a province.
func eachList(v *store.View, province trust.Province, f func(*list.Document) error) error {
	var callbackErr error
	lower, upper := store.TrustListRange(province)
	err := v.Scan(lower, upper, func(key, raw []byte) error {
		doc, err := state.ReadList(raw)
		if err != nil {
			callbackErr = newVerificationError(err, "a trust list of %s", province)
			return callbackErr
		}

		if string(key) != string(store.TrustListKey(province, doc.Digest)) || doc.Province != province {
			callbackErr = newVerificationError(
				errors.New("the list is stored under the wrong digest or province"),
				"trust list %d of %s (%s)",
				doc.Number,
				province,
				doc.Digest.Short(),
			)
			return callbackErr
		}

		callbackErr = f(doc)
		return callbackErr
	})
	if err != nil && callbackErr == nil {
		return newVerificationError(err, "the trust lists of %s", province)
	}

	return callbackErr
}

// auditHeads verifies the province's head, and both heads of a proof that the province contradicted
// itself.
func (a *Auditor) auditHeads(
	ctx context.Context,
	v *store.View,
	province trust.Province,
	entries []*national.Province,
) error {
	heads, err := state.EquivocationHeads(v, province)
	if err != nil {
		return newVerificationError(err, "the proof of a contradiction of %s", province)
	}

	raw, err := v.Load(store.HeadKey(province))
	if err != nil {
		return newVerificationError(err, "the head of %s", province)
	}

	if raw != nil {
		d, err := head.Read(raw)
		if err != nil {
			return newVerificationError(err, "the head of %s", province)
		}

		heads = append(heads, d)
	}

	for _, d := range heads {
		if err := checkAgainstAnyEntry(entries, d.CheckSigned); err != nil {
			return newVerificationError(err, "head %d of %s in epoch %d", d.Sequence, province, d.Epoch)
		}

		if err := a.chargeSignatures(ctx, 1); err != nil {
			return err
		}
	}

	return nil
}

// loadStatusKeys returns the status keys of all stored trust lists of the province.
func loadStatusKeys(v *store.View, province trust.Province) (map[trust.KeyID]*sm2sig.PublicKey, error) {
	keys := map[trust.KeyID]*sm2sig.PublicKey{}
	err := eachList(v, province, func(l *list.Document) error {
		for _, key := range l.AllStatusKeys() {
			keys[key.ID()] = key
		}

		return nil
	})

	return keys, err
}

// auditFindings re-evaluates a province's trust list in force and compares the result with the
// leader's stored findings. It verifies about one signature per anchor without pausing.
func (a *Auditor) auditFindings(
	ctx context.Context,
	v *store.View,
	province trust.Province,
	nationalList *national.Document,
) error {
	storedFacts, err := state.LoadListFacts(v, province)
	if err != nil || storedFacts == nil || nationalList == nil {
		return err
	}

	entry, listed := nationalList.Province(province)
	if !listed {
		return nil
	}

	wrapErr := func(err error) error {
		return newVerificationError(err, "the findings of trust list %d of %s (%s)",
			storedFacts.Summary.Number, province, storedFacts.Summary.Digest.Short())
	}

	raw, err := v.Load(store.TrustListKey(province, storedFacts.Summary.Digest))
	if err != nil {
		return wrapErr(err)
	}

	if raw == nil {
		return wrapErr(errors.New("the trust list is missing"))
	}

	startedAt := time.Now()
	doc, err := state.ReadList(raw)
	if err != nil {
		return wrapErr(err)
	}

	if err := state.CheckListFacts(storedFacts, state.EvaluateList(doc, entry, nationalList.Roots)); err != nil {
		return wrapErr(err)
	}

	if err := a.limitDutyCycle(ctx, time.Since(startedAt)); err != nil {
		return err
	}

	return a.chargeSignatures(ctx, len(doc.List.Anchors))
}
