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

// maxEvents limits the events of one step of an import. Other CRLs get their turn between the steps.
const maxEvents = 64 * statuslog.MaxEvents

var (
	errOnlyCAs   = errors.New("the entry has only a CRL of CAs (authorityRevocationList)")
	errAmbiguous = errors.New(
		"several entries below the address have a CRL of the CA; list the address of the right entry",
	)
	errForeign = errors.New(
		"the address is that of another CRL partition than the certificate names, and the CRL has no name",
	)
)

// choose returns the CRLs of a partition among those that an address has. A CA with two keys may
// have two. If none fits, it returns one whose import tells why.
func choose(p *registry.CRLPartition, all []found) ([]found, error) {
	hasEndEntity := slices.ContainsFunc(p.Anchors, func(a *list.AcceptedAnchor) bool { return !a.Certificate.IsCA })
	if hasEndEntity {
		all = slices.DeleteFunc(slices.Clone(all), func(f found) bool { return f.ofCAs })
		if len(all) == 0 {
			return nil, errOnlyCAs
		}
	}

	all = prefer(all, func(f found) bool { return f.crl.Issuer() == p.CA })
	all = prefer(all, func(f found) bool { return p.Covers(f.crl) })
	if !p.Covers(all[0].crl) {
		return all[:1], nil
	}

	all = prefer(all, func(f found) bool { return f.crl.Scope.HasPointName })
	all = prefer(all, func(f found) bool { return f.ofCAs })

	// Without a name in the CRL, only its entry tells which partition it is for.
	if !all[0].crl.Scope.HasPointName && slices.ContainsFunc(all, func(f found) bool { return f.entry != all[0].entry }) {
		return nil, errAmbiguous
	}

	return all, nil
}

// prefer returns the good members of all, or all if none is good.
func prefer(all []found, good func(found) bool) []found {
	if !slices.ContainsFunc(all, good) {
		return all
	}

	return slices.DeleteFunc(slices.Clone(all), func(f found) bool { return !good(f) })
}

// imported has the newest CRLs that were accepted from one address. Either may be nil.
type imported struct{ complete, delta *certs.CRL }

// importFor imports the partition's complete CRLs, and then its delta CRLs. It fails if the address
// has CRLs of a kind and none of them was accepted. The result is valid in either case.
func (s *scheduler) importFor(ctx context.Context, u use, all []found) (got imported, err error) {
	complete := slices.DeleteFunc(slices.Clone(all), func(f found) bool { return f.crl.IsDelta })
	deltas := slices.DeleteFunc(slices.Clone(all), func(f found) bool { return !f.crl.IsDelta })
	foreign := false // a delta CRL often has an entry of its own
	if len(complete) > 0 {
		foreign = slices.Contains(u.partition.ForeignAddresses, u.address)
		got.complete, err = s.importKind(ctx, u, complete, foreign)
		chosen, _ := choose(u.partition, complete) // importKind has returned the error

		// a search below a base also finds those of other partitions
		deltas = slices.DeleteFunc(deltas, func(f found) bool {
			inChosenEntry := len(chosen) > 0 && f.entry == chosen[0].entry
			belongs := u.partition.Covers(f.crl) && (f.crl.Scope.HasPointName || inChosenEntry)
			return !belongs
		})
	}

	if len(deltas) > 0 {
		var deltaErr error
		got.delta, deltaErr = s.importKind(ctx, u, deltas, foreign)
		if err == nil {
			err = deltaErr
		}
	}

	return got, err
}

// importKind imports the partition's CRLs among all, and returns the newest that was accepted. It
// fails if none was. foreign means that the address looks like another CRL partition's.
func (s *scheduler) importKind(ctx context.Context, u use, all []found, foreign bool) (newest *certs.CRL, _ error) {
	chosen, err := choose(u.partition, all)
	if err != nil {
		return nil, err
	}

	var failures []error
	for _, f := range chosen {
		if !f.crl.Scope.HasPointName && foreign {
			failures = append(failures, errForeign)
		} else if err := s.importOne(ctx, u, f.crl); err != nil {
			failures = append(failures, err)
		} else if newest == nil || f.crl.ThisUpdate > newest.ThisUpdate {
			newest = f.crl
		}
	}

	if newest == nil {
		return nil, failures[0] // choose returns at least one CRL
	}

	return newest, nil
}

func (s *scheduler) importOne(ctx context.Context, u use, crl *certs.CRL) (err error) {
	for complete := false; !complete && err == nil; {
		err = s.withLog(ctx, func(log *crlimport.Log) error {
			in, err := log.VerifyFetched(crl, u.partition, u.address)
			if err != nil {
				return err
			}

			if in.IsFullyImported() {
				complete = true
				return nil
			}

			plan, _, err := log.Import(ctx, s.host.Registry, in, maxEvents)
			if err != nil {
				return err
			}

			complete = plan.Complete
			if len(plan.Events) > 0 {
				s.host.Log.Info("a fetched CRL was imported",
					"issuer", crl.IssuerText, "number", crl.Number, "events", len(plan.Events), "complete", complete)
			}

			return nil
		})
	}

	return err
}

// withLog calls change with a log that includes all earlier changes.
func (s *scheduler) withLog(ctx context.Context, change func(*crlimport.Log) error) error {
	s.importing.Lock()
	defer s.importing.Unlock()

	ctx, cancel := context.WithTimeout(ctx, route.CatchUpTimeout)
	defer cancel()

	if err := s.host.Registry.Linearize(ctx); err != nil {
		return err
	}

	tx := s.host.Registry.ReadTx()
	defer tx.Close()

	log, err := crlimport.Open(tx, &s.holds, s.now())
	if err != nil {
		return err
	}

	return change(log)
}
