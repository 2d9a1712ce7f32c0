package accept

import (
	"context"
	"fmt"
	"weak"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A cachedReevaluation is the last result of reevaluateList for a province. If a province publishes
// a trust list while a national list is being evaluated, the command is verified again, and only
// that province's list then needs more work.
type cachedReevaluation struct {
	key      reevaluationKey
	findings state.UpdatedFindings
}

// A reevaluationKey holds everything on which the result of reevaluateList depends.
type reevaluationKey struct {
	listDigest  trust.Digest
	inputDigest trust.Digest
	listInForce weak.Pointer[list.Indexed] // also changes when only the signatures are replaced
}

// reevaluateLists re-evaluates the trust lists that nationalList affects or puts back in force.
func (v *Verifier) reevaluateLists(
	ctx context.Context,
	tx *state.ReadTx,
	nationalList *national.Document,
) (results []state.UpdatedFindings, err error) {
	for _, code := range tx.View.ProvinceCodes() {
		entry, isListed := nationalList.Province(code)
		if !isListed {
			continue
		}

		result, err := v.reevaluateList(ctx, tx, entry, nationalList.Roots)
		if err != nil {
			return nil, err
		}

		if result != nil {
			results = append(results, *result)
		}
	}

	return results, nil
}

// reevaluateList returns the new findings for one province, or nil if it needs none.
func (v *Verifier) reevaluateList(
	ctx context.Context,
	tx *state.ReadTx,
	entry *national.Province,
	roots []*certs.Certificate,
) (*state.UpdatedFindings, error) {
	province := tx.View.Provinces[entry.Code]
	key := reevaluationKey{inputDigest: list.InputDigest(entry, roots), listInForce: weak.Make(province.List)}
	switch {
	case entry.InCompromisedEpoch():
		key.listDigest = entry.Compromised.TrustList
	case province.List != nil:
		key.listDigest = province.List.Digest
	default:
		return nil, nil
	}

	if isInForce(province, key.listDigest) && province.List.InputDigest == key.inputDigest {
		return nil, nil
	}

	if value, ok := v.reevaluationsByProvince.Load(entry.Code); ok {
		if cached := value.(*cachedReevaluation); cached.key == key {
			return &cached.findings, nil
		}
	}

	compressed, err := state.CompressedList(tx.StoreReader(), entry.Code, key.listDigest)
	if err != nil {
		return nil, err
	}

	if compressed == nil {
		return nil, nil // this cluster never had the pinned list
	}

	findings, err := v.evaluateStoredList(ctx, province, storedList{key.listDigest, compressed}, entry, roots)
	if err != nil {
		return nil, err
	}

	result := state.UpdatedFindings{Province: entry.Code, ListDigest: key.listDigest, Findings: findings}
	v.reevaluationsByProvince.Store(entry.Code, &cachedReevaluation{key, result})
	return &result, nil
}

type storedList struct {
	digest     trust.Digest
	compressed []byte
}

func isInForce(province *registry.Province, listDigest trust.Digest) bool {
	return province.List != nil && province.List.Digest == listDigest
}

// evaluateStoredList returns the findings of a stored list under a new national list. Those of the
// list in force omit an unchanged index, because the indexes of all lists would not fit into a
// command.
func (v *Verifier) evaluateStoredList(
	ctx context.Context,
	province *registry.Province,
	stored storedList,
	entry *national.Province,
	roots []*certs.Certificate,
) (list.Findings, error) {
	release, err := v.cfg.Source.ListTurns.Await(ctx, list.SizeOf(stored.compressed))
	if err != nil {
		return list.Findings{}, err
	}
	defer release()

	if isInForce(province, stored.digest) {
		if findings, ok := province.List.FindingsUnderRoots(ctx, entry, roots); ok {
			return findings, nil
		}
	}

	if err := context.Cause(ctx); err != nil {
		return list.Findings{}, err
	}

	doc, err := state.ParseStoredList(stored.compressed, stored.digest)
	if err != nil {
		return list.Findings{}, fmt.Errorf("reading the trust list of %s: %v", entry.Code, err)
	}

	comparison, err := compareWithStored(doc, province)
	if err != nil {
		return list.Findings{}, err
	}

	findings, err := v.evaluate(ctx, doc, comparison, entry, roots)
	if err != nil {
		return list.Findings{}, err
	}

	if isInForce(province, stored.digest) && findings.HasSameIndex(&province.List.Findings) {
		findings = findings.WithoutIndex()
	}

	return findings, nil
}
