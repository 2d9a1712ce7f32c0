package issuer

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/restate"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A licenceName names the licence of a credential in a request: by its identifier, or else by the
// subject of its handle.
type licenceName struct {
	identifier string
	subject    trust.Subject
}

// licenceNameOf returns the name of the licence that cred shows. It fails if cred has none.
func licenceNameOf(cred *credential.Credential) (licenceName, error) {
	if id := identifier.VerbatimPrefix + cred.Identifier; identifier.Check(id) == nil {
		return licenceName{identifier: id}, nil
	}

	if len(cred.Handle) != statuslog.HandleSize {
		return licenceName{}, errNoLicenceName
	}

	return licenceName{subject: statuslog.HandleSubject(cred.Handle)}, nil
}

// withLowerVersions returns n, followed by the names of its lower versions.
func (n licenceName) withLowerVersions() []licenceName {
	names := []licenceName{n}
	for _, id := range statement.LowerVersions(n.identifier) {
		names = append(names, licenceName{identifier: id})
	}

	return names
}

// licenceHistories holds the histories of some licences and of all their lower versions. It implements
// statement.Log for them.
type licenceHistories map[licenceName]api.LicenceHistory

// fetchLicenceHistories needs few requests, because the node limits their rate.
func (s *sender) fetchLicenceHistories(ctx context.Context, names []licenceName) (licenceHistories, error) {
	histories := licenceHistories{}
	for _, name := range names {
		for _, version := range name.withLowerVersions() {
			histories[version] = api.LicenceHistory{}
		}
	}

	for chunk := range slices.Chunk(slices.Collect(maps.Keys(histories)), api.MaxLicences) {
		var request api.LicencesRequest
		for _, name := range chunk {
			licence := api.LicenceName{Identifier: name.identifier, Subject: name.subject}
			request.Licences = append(request.Licences, licence)
		}

		response, err := retryWhileBusy(ctx, s.notices, func() ([]api.LicenceHistory, error) {
			return s.nodeClient.LookupLicences(ctx, s.token, request)
		})
		if err != nil {
			return nil, err
		}

		if len(response) != len(chunk) {
			return nil, fmt.Errorf("the node returned results for %d of %d licences", len(response), len(chunk))
		}

		for i, name := range chunk {
			histories[name] = response[i]
		}
	}

	return histories, nil
}

// entriesOf returns the subject in use for a licence, and the events under all its subjects.
func (h licenceHistories) entriesOf(name licenceName) (trust.Subject, []statuslog.Entry, error) {
	history := h[name]
	if history.Fault != "" {
		return trust.Subject{}, nil, trust.Refuse(trust.Malformed, "%s", history.Fault)
	}

	if history.Subject.IsZero() {
		return trust.Subject{}, nil, errNoLicenceName
	}

	entries, err := entriesFromEvents(history.Subject, history.Events)
	return history.Subject, entries, err
}

// Lookup implements statement.Log.
func (h licenceHistories) Lookup(licenceID string) (trust.Subject, statuslog.State, error) {
	return h.resolve(licenceName{identifier: licenceID})
}

// State implements statement.Log.
func (h licenceHistories) State(subject trust.Subject) (statuslog.State, error) {
	_, state, err := h.resolve(licenceName{subject: subject})
	return state, err
}

func (h licenceHistories) resolve(name licenceName) (trust.Subject, statuslog.State, error) {
	subjectInUse, entries, err := h.entriesOf(name)
	subject, state := restate.Resolve(subjectInUse, entries)
	return subject, state, err
}

// list is statement.Affirmation.List, followed by restate.AppendCopies for the licence and its lower
// versions. It fills in the subject and the history of licence.
func (h licenceHistories) list(
	name licenceName,
	licence statement.Licence,
	terms statement.Affirmation,
	now trust.Time,
) (listing statement.Listing, err error) {
	licence.Issuance.Identifier = name.identifier
	if licence.Subject, licence.History, err = h.entriesOf(name); err != nil {
		return listing, err
	}

	if listing, err = terms.List(licence, h, now); err != nil {
		return listing, err
	}

	for _, version := range name.withLowerVersions() {
		_, entries, err := h.entriesOf(version)
		if err != nil {
			return listing, err
		}

		listing.Events = restate.AppendCopies(listing.Events, entries)
	}

	return listing, nil
}
