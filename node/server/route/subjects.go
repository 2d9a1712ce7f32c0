package route

import (
	"encoding/hex"
	"errors"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A SubjectKeyring derives subjects from identifiers with the subject keys of this node. Store may
// be nil.
type SubjectKeyring struct{ Store registry.SubjectKeys }

// ForProvince returns the subject keys that a province's trust list names, the current one first.
func (k SubjectKeyring) ForProvince(v *registry.View, province trust.Province) ([]*statuslog.SubjectKey, error) {
	p := v.Provinces[province]
	if p == nil || p.List == nil || len(p.List.SubjectKeyDigests()) == 0 {
		return nil, ErrNoSubjectKey
	}

	var keys []*statuslog.SubjectKey
	for _, digest := range p.List.SubjectKeyDigests() {
		var key *statuslog.SubjectKey
		if k.Store != nil {
			key = k.Store.SubjectKey(digest)
		}

		if key == nil {
			return nil, ErrSubjectKeyMissing
		}

		keys = append(keys, key)
	}

	return keys, nil
}

// IdentifierSubjects returns the possible subjects of an identifier, starting with the one for its
// first event.
func (k SubjectKeyring) IdentifierSubjects(
	v *registry.View,
	province trust.Province,
	id string,
) ([]trust.Subject, error) {
	if err := identifier.Check(id); err != nil {
		return nil, err
	}

	if _, err := k.ForProvince(v, province); err != nil {
		return nil, err
	}

	return requireAllSubjects(v.Provinces[province].Subjects(k.Store, id))
}

// FileSubjects is IdentifierSubjects for the SM3 of a signed range of a sealed file.
func (k SubjectKeyring) FileSubjects(
	v *registry.View,
	province trust.Province,
	signedRange trust.Digest,
) ([]trust.Subject, error) {
	if _, err := k.ForProvince(v, province); err != nil {
		return nil, err
	}

	return requireAllSubjects(v.Provinces[province].FileSubjects(k.Store, signedRange))
}

func requireAllSubjects(subjects []trust.Subject, missingKeyCount int) ([]trust.Subject, error) {
	if missingKeyCount > 0 {
		return nil, ErrSubjectKeyMissing
	}

	return subjects, nil
}

// SubjectInUse returns the subject that the authority has already used for a credential, so that
// the subject survives a key rotation. Otherwise it returns the first subject.
//
// If a licence has events under several subjects, the subject of its first event stays in use, because
// its files are linked to that subject. Any of the authority's tokens can write under the others.
//
// A file's first status gets the subject of its affirmation. A connector that has no row for the file
// knows only that subject, and would otherwise miss a reinstatement.
func SubjectInUse(
	log *registry.Log,
	authority string,
	kind statuslog.Kind,
	subjects []trust.Subject,
) (trust.Subject, error) {
	if len(subjects) == 1 {
		return subjects[0], nil
	}

	if kind == statuslog.KindCredential {
		entries, err := log.Events(authority, kind, subjects...)
		if len(entries) == 0 {
			return subjects[0], err
		}

		return entries[0].Subject, err
	}

	for _, subject := range subjects {
		entries, err := log.Events(authority, kind, subject)
		if err != nil {
			return trust.Subject{}, err
		}

		if len(entries) > 0 {
			return subject, nil
		}
	}

	if kind == statuslog.KindFile {
		return SubjectInUse(log, authority, statuslog.KindAffirmation, subjects)
	}

	return subjects[0], nil
}

// ErrForeignIdentifier refuses an event that would get a receipt and change nothing.
var ErrForeignIdentifier = trust.Refuse(trust.UnknownAuthority,
	"the identifier belongs to another authority, and only that authority can state its status; after a merger, use that authority's profile")

// A SubjectResolver converts identifiers and files, the two kinds of name that need a subject key,
// to subjects.
type SubjectResolver interface {
	ResolveIdentifier(id string) (trust.Subject, error)
	ResolveFile(kind statuslog.Kind, signedRange trust.Digest) (trust.Subject, error)
}

// An AuthorityResolver converts names to the subjects that one authority uses for them.
type AuthorityResolver struct {
	keys      SubjectKeyring
	localLog  *LocalLog
	authority string
}

// NewResolver returns the resolver of an authority of the local province.
func (k SubjectKeyring) NewResolver(localLog *LocalLog, authority string) *AuthorityResolver {
	return &AuthorityResolver{k, localLog, authority}
}

// ResolveIdentifier returns the subject of a licence.
func (r *AuthorityResolver) ResolveIdentifier(id string) (trust.Subject, error) {
	if identifier.IsLocalName(id) {
		return trust.Subject{}, statement.ErrLocalNumber
	}

	if r.localLog.Province.NamesOtherAuthority(id, r.authority) {
		return trust.Subject{}, ErrForeignIdentifier
	}

	subjects, err := r.keys.IdentifierSubjects(r.localLog.View, r.localLog.Province.Code, id)
	if err != nil {
		return trust.Subject{}, err
	}

	return SubjectInUse(&r.localLog.Log, r.authority, statuslog.KindCredential, subjects)
}

// ResolveFile returns the subject of a signed range, for an event of the given kind.
func (r *AuthorityResolver) ResolveFile(kind statuslog.Kind, signedRange trust.Digest) (trust.Subject, error) {
	subjects, err := r.keys.FileSubjects(r.localLog.View, r.localLog.Province.Code, signedRange)
	if err != nil {
		return trust.Subject{}, err
	}

	return SubjectInUse(&r.localLog.Log, r.authority, kind, subjects)
}

// EventSubject returns the subject that an event names in one of five ways. resolver may be nil if
// the event has neither an identifier nor a file.
func EventSubject(event *api.Event, kind statuslog.Kind, resolver SubjectResolver) (subject trust.Subject, err error) {
	hasFile := event.File != (trust.Digest{})
	hasOtherName := event.Seal != nil || event.Handle != "" || event.Identifier != ""
	switch {
	case hasFile && kind.HasFileSubject() && event.Subject == nil && !hasOtherName:
		return resolver.ResolveFile(kind, event.File)
	case hasFile, kind.HasFileSubject() && (event.Subject == nil || hasOtherName):
		return subject, errors.New("file: allowed only in an event of kind file or affirmation, which must have exactly one of file and subject")
	case event.Seal != nil && kind == statuslog.KindSeal &&
		event.Subject == nil && event.Handle == "" && event.Identifier == "":
		return statuslog.ParseSealSubject(event.Seal.ID, event.Seal.Name)
	case event.Seal != nil, kind == statuslog.KindSeal && event.Subject == nil:
		return subject, errors.New("seal: allowed only in an event of kind seal, which must have exactly one of seal and subject")
	case event.Subject != nil && event.Handle == "" && event.Identifier == "":
		return *event.Subject, nil
	case event.Subject == nil && event.Handle == "" && event.Identifier != "":
		if kind != statuslog.KindCredential {
			return subject, errors.New("identifier: allowed only for a credential")
		}

		return resolver.ResolveIdentifier(event.Identifier)
	case event.Subject == nil && event.Handle != "" && event.Identifier == "":
		return SubjectFromHandle(event.Handle)
	}

	return subject, errors.New("subject: specify exactly one of handle, identifier and subject")
}

// SubjectFromHandle returns the subject for a credential's status handle in hexadecimal. The error
// does not repeat the handle.
func SubjectFromHandle(text string) (trust.Subject, error) {
	handle, err := hex.DecodeString(text)
	if err != nil || len(handle) != statuslog.HandleSize {
		return trust.Subject{}, trust.Refuse(trust.Malformed, "handle: must be 32 hexadecimal digits")
	}

	return statuslog.HandleSubject(handle), nil
}
