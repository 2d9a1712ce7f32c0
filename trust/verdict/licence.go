package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A licence is what the verifier knows about a licence, from a credential's signed fields or from a
// store's record.
type licence struct {
	credentialType      string
	authority           string        // the authority whose events count
	isAuthorityUnlisted bool          // if so, the events of the type's only issuer count
	coverage            list.Coverage // what the absence of an event means

	handle           []byte
	identifier       string           // the content of the 证照标识 field, whatever its form
	mayHaveUnknownID bool             // the licence may have a 证照标识 that the verifier does not know
	file             *credential.File // set only for a bare file

	startsAt, expiresAt trust.Time         // zero if the format has no such date
	fields              []credential.Claim // may state additional dates
	isPermanent         bool               // a tag or the format declares 长期; a date elsewhere prevails

	isOnlyListed bool // set by judgeStatuses if the licence is valid by a listing; see statement.IsListing
}

// licenceOf returns the licence that a credential shows, assuming that anchor has issued it.
func licenceOf(cred *credential.Credential, anchor *list.Anchor) *licence {
	startsAt, expiresAt := cred.Period()
	lic := &licence{
		credentialType: cred.Type,
		authority:      anchor.Authority,
		coverage:       anchor.StatusCoverage,
		handle:         cred.Handle,
		identifier:     cred.Identifier,
		startsAt:       startsAt,
		fields:         cred.Fields,
	}
	if !cred.IsPresentation { // a presentation code's expiry applies to the code, not to the licence
		lic.expiresAt = expiresAt
	}

	// By its format, a code without an expiry date is permanent. A sealed file has to say so.
	lic.isPermanent = cred.SealedDocument == nil || (cred.Tags != nil && cred.Tags.IsPermanent())

	if cred.IsFileWithoutIdentifier() {
		lic.file = cred.File
	}

	return lic
}

// hasUnsignedIdentifier reports whether anybody may have written the identifier of cred, which may be
// nil. Nothing is looked up under such an identifier, or else an edited file would reveal the status of a
// stranger's licence.
func hasUnsignedIdentifier(cred *credential.Credential) bool {
	return cred != nil && cred.Identifier != "" && cred.SealedDocument != nil && !cred.SealedDocument.CoversClaims()
}

// mayLookUpLicence reports whether the signature under judgement, or a later one, covers the identifier.
func (j *judgement) mayLookUpLicence() bool {
	return j.input.isIdentifierSignedLater || !hasUnsignedIdentifier(j.cred)
}

// A statusLookup holds the kind and subjects of one name under which an authority may have recorded
// a licence in the status log.
type statusLookup struct {
	kind     statuslog.Kind
	subjects []trust.Subject // one for each available subject key
}

// licenceLookups holds the lookups for all names of a licence. Rule V11 of docs/spec.md lists the
// names.
type licenceLookups struct {
	kind statuslog.Kind // the kind of the events under primarySubjects
	// primarySubjects are the subjects of the licence's identifier and handle, or of the range that
	// a bare file's affirmation names.
	primarySubjects []trust.Subject
	rangeLookups    []statusLookup // the signed ranges of a bare file

	missingKeyCount   int  // the province's subject keys that are needed but unavailable
	hasHandleMismatch bool // the handle does not belong to the identifier, so an event under one name misses the other
}

func (l *licence) statusLookups(p *registry.Province, keys registry.SubjectKeys) licenceLookups {
	lookups := licenceLookups{kind: statuslog.KindCredential}
	if l.file != nil {
		lookups.kind = statuslog.KindAffirmation
		lookups.primarySubjects, lookups.missingKeyCount = p.FileSubjects(keys, l.file.IssuerRangeDigest)
		for _, r := range slices.Backward(l.file.Ranges) { // a file can be truncated to an earlier revision
			subjects, _ := p.FileSubjects(keys, r.Digest)
			lookups.rangeLookups = append(
				lookups.rangeLookups,
				statusLookup{kind: statuslog.KindFile, subjects: subjects},
			)
		}
	} else if l.identifier != "" {
		lookups.primarySubjects, lookups.missingKeyCount = p.Subjects(keys, l.identifier)
	}

	if len(l.handle) == statuslog.HandleSize {
		if subject := statuslog.HandleSubject(l.handle); !slices.Contains(lookups.primarySubjects, subject) {
			lookups.hasHandleMismatch = len(lookups.primarySubjects) > 0 && lookups.missingKeyCount == 0
			lookups.primarySubjects = append(lookups.primarySubjects, subject)
		}
	}

	return lookups
}
