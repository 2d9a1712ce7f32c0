package crls

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/issuing/crlimport"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxEventsPerStep limits the events of one step of an import. Other CRLs get their turn between
// the steps.
const maxEventsPerStep = 64 * statuslog.MaxEvents

var (
	errOnlyCAs        = errors.New("the LDAP entry has only a CRL of CAs (authorityRevocationList)")
	errNoDelta        = errors.New("the complete CRL names this address for its delta CRL, but the address has none")
	errAmbiguousEntry = errors.New("several LDAP entries below the address have a CRL from this CA; list the address of the correct entry")
	errWrongPartition = errors.New("the address belongs to a different CRL partition from the one that the certificate names, and the CRL does not name its partition")
)

// selectCRLs returns the candidates that belong to a partition. A CA with two keys may have two
// CRLs. If none matches, it returns one candidate, whose import will explain why.
func selectCRLs(partition *registry.CRLPartition, candidates []fetchedCRL) ([]fetchedCRL, error) {
	hasEndEntity := slices.ContainsFunc(
		partition.Anchors,
		func(a *list.AcceptedAnchor) bool { return !a.Certificate.IsCA },
	)
	if hasEndEntity {
		candidates = slices.DeleteFunc(slices.Clone(candidates), func(f fetchedCRL) bool { return f.isCAOnly })
		if len(candidates) == 0 {
			return nil, errOnlyCAs
		}
	}

	candidates = preferMatching(candidates, func(f fetchedCRL) bool { return f.crl.Issuer() == partition.CA })
	candidates = preferMatching(candidates, func(f fetchedCRL) bool { return partition.Covers(f.crl) })
	if !partition.Covers(candidates[0].crl) {
		return candidates[:1], nil
	}

	candidates = preferMatching(candidates, func(f fetchedCRL) bool { return f.crl.Scope.HasPointName })
	candidates = preferMatching(candidates, func(f fetchedCRL) bool { return f.isCAOnly })

	// Without a name in the CRL, only its entry tells which partition it is for.
	if !candidates[0].crl.Scope.HasPointName &&
		slices.ContainsFunc(candidates, func(f fetchedCRL) bool { return f.entryDN != candidates[0].entryDN }) {
		return nil, errAmbiguousEntry
	}

	return candidates, nil
}

// preferMatching returns the candidates that match, or all candidates if none does.
func preferMatching(candidates []fetchedCRL, matches func(fetchedCRL) bool) []fetchedCRL {
	if !slices.ContainsFunc(candidates, matches) {
		return candidates
	}

	return slices.DeleteFunc(slices.Clone(candidates), func(f fetchedCRL) bool { return !matches(f) })
}

// importedCRLs has the newest CRLs that were accepted from one address. Either may be nil.
type importedCRLs struct{ complete, delta *certs.CRL }

// importForPartition imports the partition's complete CRLs, and then its delta CRLs. It fails if
// the address has CRLs of a kind and none of them was accepted. The result is valid in either case.
func (s *scheduler) importForPartition(
	ctx context.Context,
	target fetchTarget,
	crls []fetchedCRL,
) (imported importedCRLs, err error) {
	completeCRLs := slices.DeleteFunc(slices.Clone(crls), func(f fetchedCRL) bool { return f.crl.IsDelta })
	deltas := slices.DeleteFunc(slices.Clone(crls), func(f fetchedCRL) bool { return !f.crl.IsDelta })
	if target.isDelta {
		if len(deltas) == 0 {
			return imported, errNoDelta
		}

		completeCRLs = nil // such a CRL could be that of a different partition
	}

	isForeignAddress := false // a delta CRL often has an entry of its own
	if len(completeCRLs) > 0 {
		isForeignAddress = slices.Contains(target.partition.ForeignAddresses, target.address)
		imported.complete, err = s.importBestCRLs(ctx, target, completeCRLs, isForeignAddress)
		chosen, _ := selectCRLs(target.partition, completeCRLs) // importBestCRLs has already returned any error

		// A search below a base entry also finds the delta CRLs of other partitions.
		deltas = slices.DeleteFunc(deltas, func(f fetchedCRL) bool {
			inChosenEntry := len(chosen) > 0 && f.entryDN == chosen[0].entryDN
			belongs := target.partition.Covers(f.crl) && (f.crl.Scope.HasPointName || inChosenEntry)
			return !belongs
		})
	}

	if len(deltas) > 0 {
		var deltaErr error
		imported.delta, deltaErr = s.importBestCRLs(ctx, target, deltas, isForeignAddress)
		if err == nil {
			err = deltaErr
		}
	}

	return imported, err
}

// importBestCRLs imports the candidates that belong to the partition, and returns the newest that
// was accepted. It fails if none was. isForeignAddress means that the address appears to belong to
// a different CRL partition.
func (s *scheduler) importBestCRLs(
	ctx context.Context,
	target fetchTarget,
	candidates []fetchedCRL,
	isForeignAddress bool,
) (newestCRL *certs.CRL, _ error) {
	chosen, err := selectCRLs(target.partition, candidates)
	if err != nil {
		return nil, err
	}

	var errs []error
	for _, f := range chosen {
		if !f.crl.Scope.HasPointName && isForeignAddress {
			errs = append(errs, errWrongPartition)
		} else if err := s.importCRL(ctx, target, f.crl); err != nil {
			errs = append(errs, err)
		} else if newestCRL == nil || f.crl.ThisUpdate > newestCRL.ThisUpdate {
			newestCRL = f.crl
		}
	}

	if newestCRL == nil {
		return nil, errs[0] // selectCRLs returns at least one CRL
	}

	return newestCRL, nil
}

func (s *scheduler) importCRL(ctx context.Context, target fetchTarget, crl *certs.CRL) (err error) {
	for complete := false; !complete && err == nil; {
		err = s.withLog(ctx, func(log *crlimport.Log) error {
			checkedCRL, err := log.VerifyFetched(crl, target.partition, target.address)
			if err != nil {
				return err
			}

			if checkedCRL.IsFullyImported() {
				complete = true
				return nil
			}

			plan, _, err := log.Import(ctx, s.host.Registry, checkedCRL, maxEventsPerStep)
			if err != nil {
				return err
			}

			complete = plan.IsComplete
			if len(plan.Events) > 0 {
				s.host.Log.Info("imported a fetched CRL",
					"issuer", crl.IssuerText, "number", crl.Number, "events", len(plan.Events), "complete", complete)
			}

			return nil
		})
	}

	return err
}

// withLog calls change with a log that includes all earlier changes.
func (s *scheduler) withLog(ctx context.Context, change func(*crlimport.Log) error) error {
	s.importMu.Lock()
	defer s.importMu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, route.CatchUpTimeout)
	defer cancel()

	if err := s.host.Registry.Linearize(ctx); err != nil {
		return err
	}

	tx := s.host.Registry.ReadTx()
	defer tx.Close()

	log, err := crlimport.Open(tx, &s.holdCache, s.now())
	if err != nil {
		return err
	}

	return change(log)
}
