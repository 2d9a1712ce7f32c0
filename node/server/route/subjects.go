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

// A Keyring derives subjects from identifiers with the subject keys of this node. held may be nil.
type Keyring struct{ Held registry.SubjectKeys }

// Of returns the subject keys that a province's trust list names, the current one first.
func (k Keyring) Of(v *registry.View, code trust.Province) ([]*statuslog.SubjectKey, error) {
	p := v.Provinces[code]
	if p == nil || p.List == nil || len(p.List.SubjectKeyDigests()) == 0 {
		return nil, ErrNoSubjectKey
	}

	var keys []*statuslog.SubjectKey
	for _, digest := range p.List.SubjectKeyDigests() {
		var key *statuslog.SubjectKey
		if k.Held != nil {
			key = k.Held.SubjectKey(digest)
		}

		if key == nil {
			return nil, ErrSubjectKeyMissing
		}

		keys = append(keys, key)
	}

	return keys, nil
}

// Subjects returns the possible subjects of an identifier, starting with the one for its first event.
func (k Keyring) Subjects(v *registry.View, code trust.Province, id string) ([]trust.Subject, error) {
	if err := identifier.Check(id); err != nil {
		return nil, err
	}

	if _, err := k.Of(v, code); err != nil {
		return nil, err
	}

	return complete(v.Provinces[code].Subjects(k.Held, id))
}

// FileSubjects is Subjects for the SM3 of a signed range of a sealed file.
func (k Keyring) FileSubjects(
	v *registry.View,
	code trust.Province,
	signedRange trust.Digest,
) ([]trust.Subject, error) {
	if _, err := k.Of(v, code); err != nil {
		return nil, err
	}

	return complete(v.Provinces[code].FileSubjects(k.Held, signedRange))
}

func complete(subjects []trust.Subject, missing int) ([]trust.Subject, error) {
	if missing > 0 {
		return nil, ErrSubjectKeyMissing
	}

	return subjects, nil
}

// SubjectInUse returns the subject that the authority has already used for a credential, so that
// the subject survives a key rotation. Otherwise it returns the first subject.
func SubjectInUse(
	log *registry.Log,
	authority string,
	kind statuslog.Kind,
	subjects []trust.Subject,
) (trust.Subject, error) {
	for _, subject := range subjects {
		if len(subjects) == 1 {
			break
		}

		entries, err := log.Events(authority, kind, subject)
		if err != nil {
			return trust.Subject{}, err
		}

		if len(entries) > 0 {
			return subject, nil
		}
	}

	return subjects[0], nil
}

// ErrOthersIdentifier refuses an event that would get a receipt and change nothing.
var ErrOthersIdentifier = trust.Refuse(
	trust.UnknownAuthority,
	"the identifier names another authority, which alone can state its status; after a merger, use that authority's profile",
)

// Names converts the names that need a subject key to subjects.
type Names interface {
	Identifier(id string) (trust.Subject, error)
	File(kind statuslog.Kind, signedRange trust.Digest) (trust.Subject, error)
}

// A Resolver converts names to the subjects that one authority uses for them.
type Resolver struct {
	keys      Keyring
	own       *OwnLog
	authority string
}

// Resolver returns the Resolver of an authority of the own province.
func (k Keyring) Resolver(own *OwnLog, authority string) *Resolver {
	return &Resolver{k, own, authority}
}

// Identifier returns the subject of a licence.
func (r *Resolver) Identifier(id string) (trust.Subject, error) {
	if identifier.IsLocal(id) {
		return trust.Subject{}, statement.ErrLocalNumber
	}

	if r.own.Province.NamesOtherAuthority(id, r.authority) {
		return trust.Subject{}, ErrOthersIdentifier
	}

	subjects, err := r.keys.Subjects(r.own.View, r.own.Province.Code, id)
	if err != nil {
		return trust.Subject{}, err
	}

	return SubjectInUse(&r.own.Log, r.authority, statuslog.KindCredential, subjects)
}

// File returns the subject of a signed range, for an event of a kind.
func (r *Resolver) File(kind statuslog.Kind, signedRange trust.Digest) (trust.Subject, error) {
	subjects, err := r.keys.FileSubjects(r.own.View, r.own.Province.Code, signedRange)
	if err != nil {
		return trust.Subject{}, err
	}

	return SubjectInUse(&r.own.Log, r.authority, kind, subjects)
}

// EventSubject returns the subject that an event names in one of five ways. names may be nil if it
// has neither an identifier nor a file.
func EventSubject(in *api.Event, kind statuslog.Kind, names Names) (s trust.Subject, err error) {
	file := in.File != (trust.Digest{})
	other := in.Seal != nil || in.Handle != "" || in.Identifier != ""
	switch {
	case file && kind.HasFileSubject() && in.Subject == nil && !other:
		return names.File(kind, in.File)
	case file, kind.HasFileSubject() && (in.Subject == nil || other):
		return s, errors.New(
			"file: only an event of kind file or affirmation has one, and it has exactly one of file and subject",
		)
	case in.Seal != nil && kind == statuslog.KindSeal && in.Subject == nil && in.Handle == "" && in.Identifier == "":
		return statuslog.ParseSealSubject(in.Seal.ID, in.Seal.Name)
	case in.Seal != nil, kind == statuslog.KindSeal && in.Subject == nil:
		return s, errors.New("seal: only an event of kind seal has one, and it has exactly one of seal and subject")
	case in.Subject != nil && in.Handle == "" && in.Identifier == "":
		return *in.Subject, nil
	case in.Subject == nil && in.Handle == "" && in.Identifier != "":
		if kind != statuslog.KindCredential {
			return s, errors.New("identifier: only a credential has one")
		}

		return names.Identifier(in.Identifier)
	case in.Subject == nil && in.Handle != "" && in.Identifier == "":
		return HandleSubject(in.Handle)
	}

	return s, errors.New("subject: give exactly one of handle, identifier and subject")
}

// HandleSubject returns the subject for a credential's status handle in hexadecimal. The error does
// not repeat the handle.
func HandleSubject(text string) (trust.Subject, error) {
	handle, err := hex.DecodeString(text)
	if err != nil || len(handle) != statuslog.HandleSize {
		return trust.Subject{}, trust.Refuse(trust.Malformed, "handle: want 32 hexadecimal digits")
	}

	return statuslog.HandleSubject(handle), nil
}
