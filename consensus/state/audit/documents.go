package audit

import (
	"context"
	"crypto/sha256"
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

// auditTrustLists verifies the stored trust lists of the province.
func (a *Auditor) auditTrustLists(
	ctx context.Context,
	v *store.View,
	province trust.Province,
	entries []*national.Province,
) error {
	return a.eachNewList(ctx, v, province, a.verifiedLists, func(l *list.Document) error {
		if err := checkAgainstAnyEntry(entries, l.CheckSigned); err != nil {
			return newVerificationError(err, "trust list %d of %s (%s)", l.Number, province, l.Digest.Short())
		}

		return a.chargeSignatures(ctx, entries[0].ListThreshold)
	})
}

// A listSet identifies stored trust lists by the SHA-256 of their key and their stored bytes.
type listSet map[[sha256.Size]byte]bool

// eachNewList calls f with each current or past trust list of a province that is not in seen, and
// adds the list to seen if f succeeds. A large province adds hundreds of lists a year, which take a
// second each to parse. A list whose bytes have changed on disk counts as new.
func (a *Auditor) eachNewList(
	ctx context.Context,
	v *store.View,
	province trust.Province,
	seen listSet,
	f func(*list.Document) error,
) error {
	var callbackErr error
	lower, upper := store.TrustListRange(province)
	err := v.Scan(lower, upper, func(key, raw []byte) error {
		storedDigest := sha256.Sum256(raw)
		id := sha256.Sum256(append(storedDigest[:], key...))
		if seen[id] {
			return nil
		}

		release, err := a.cfg.ListTurns.Await(ctx, list.SizeOf(raw))
		if err != nil {
			callbackErr = err
			return err
		}
		defer release()

		doc, err := list.ReadCompressed(raw)
		if err != nil {
			callbackErr = newVerificationError(err, "a trust list of %s", province)
			return callbackErr
		}

		if string(key) != string(store.TrustListKey(province, doc.Digest)) || doc.Province != province {
			callbackErr = newVerificationError(errors.New("the list is stored under the wrong digest or province"),
				"trust list %d of %s (%s)", doc.Number, province, doc.Digest.Short())
			return callbackErr
		}

		callbackErr = f(doc)
		seen[id] = callbackErr == nil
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

// statusKey returns the key with this ID from any stored trust list of the province, or nil. It
// reads lists only if it does not know the key yet.
func (a *Auditor) statusKey(
	ctx context.Context,
	v *store.View,
	province trust.Province,
	id trust.KeyID,
) (*sm2sig.PublicKey, error) {
	if key := a.statusKeys[statusKeyID{province, id}]; key != nil {
		return key, nil
	}

	err := a.eachNewList(ctx, v, province, a.listsWithKnownKeys, func(l *list.Document) error {
		for _, key := range l.AllStatusKeys() {
			a.statusKeys[statusKeyID{province, key.ID()}] = key
		}

		return nil
	})

	return a.statusKeys[statusKeyID{province, id}], err
}

type statusKeyID struct {
	province trust.Province
	keyID    trust.KeyID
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
	if err != nil {
		return err
	}

	if storedFacts == nil || nationalList == nil {
		return nil // there are no findings to audit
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

	release, err := a.cfg.ListTurns.Await(ctx, list.SizeOf(raw))
	if err != nil {
		return err
	}

	startedAt := time.Now()
	err = checkFacts(storedFacts, raw, entry, nationalList)
	release()
	if err != nil {
		return wrapErr(err)
	}

	if err := a.limitDutyCycle(ctx, time.Since(startedAt)); err != nil {
		return err
	}

	return a.chargeSignatures(ctx, int(storedFacts.Findings.AcceptedCount+storedFacts.Findings.RefusedCount))
}

// checkFacts evaluates a compressed list without reusing any earlier result.
func checkFacts(
	storedFacts *state.ListFacts,
	compressed []byte,
	entry *national.Province,
	nationalList *national.Document,
) error {
	doc, err := list.ReadCompressed(compressed)
	if err != nil {
		return err
	}

	return state.CheckListFacts(storedFacts, state.EvaluateList(doc, entry, nationalList.Roots))
}
