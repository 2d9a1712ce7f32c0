package consensus

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/internal/adopt"
	"github.com/hutong-project/hutong/trust"
)

// AdoptStatusList stores a copy of the status list that a province's trust list names at address. It is idempotent. Refusals: those of
// tokenstatus.Parse and registry.Province.CheckStatusList, Contradiction (the list names another address), FromFuture, Expired,
// Rollback (older than the stored copy), Equivocation (same iat, different content; only a stricter list replaces the stored one).
func (r *Registry) AdoptStatusList(ctx context.Context, code trust.Province, address string, raw []byte) error {
	q, err := adopt.StatusListAt(code, address, raw)
	if err == nil {
		_, err = r.submit(ctx, q)
	}
	if err != nil {
		return fmt.Errorf("adopting a status list of %s: %w", code, err)
	}
	return nil
}

// DropStatusLists deletes the copies of status lists that no trust list names. It works only on the leader.
func (r *Registry) DropStatusLists(ctx context.Context) error { return r.adopter.DropStatusLists(ctx) }

// GivePlaces returns the places of 1 to MaxPlaces subjects in the province's public status lists, in the same order. A subject
// without a place gets a random, permanent one. The call is idempotent. Refusals: Malformed; UnknownAuthority; OverClaim if the status
// log does not cover the authority's credentials; NotReady without a trust list, without an address for the lists, or during recovery.
func (r *Registry) GivePlaces(ctx context.Context, authority string, subjects []trust.Subject) ([]Place, error) {
	if len(subjects) < 1 || len(subjects) > MaxPlaces {
		return nil, trust.Refuse(trust.Malformed, "%d subjects, want 1 to %d", len(subjects), MaxPlaces)
	}
	if places, err := r.placesOf(authority, subjects); err != nil || places != nil {
		return places, err
	}
	if _, err := r.submit(ctx, adopt.Places{Authority: authority, Subjects: subjects}); err != nil {
		return nil, fmt.Errorf("assigning %d places: %w", len(subjects), err)
	}
	places, err := r.placesOf(authority, subjects)
	if err == nil && places == nil {
		err = fmt.Errorf("%w: the places are assigned, but this node has not applied the entry yet", ErrUnknownOutcome)
	}
	return places, err
}

// placesOf returns the places of subjects from this node's state, or nil if any subject lacks one.
func (r *Registry) placesOf(authority string, subjects []trust.Subject) ([]Place, error) {
	d := r.Reading()
	defer d.Close()
	places := make([]Place, len(subjects))
	for i, s := range subjects {
		p, err := d.PlaceOf(authority, s)
		if err != nil || p == nil {
			return nil, err
		}
		places[i] = *p
	}
	return places, nil
}
