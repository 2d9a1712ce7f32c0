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
	credentialType string
	authority      string        // whose events count
	unlisted       bool          // the trust list lacks authority, so the events of the type's only issuer count
	coverage       list.Coverage // what the absence of an event means

	handle     []byte
	identifier string           // whatever stands in its field for the 证照标识
	unlinked   bool             // the licence may have a 证照标识 that the verifier does not know
	file       *credential.File // of a bare file

	from, until trust.Time         // zero if the format has no such date
	face        []credential.Claim // may state further dates
}

// licenceOf returns the licence that a credential shows, if anchor a has issued it.
func licenceOf(c *credential.Credential, a *list.Anchor) *licence {
	start, expires := c.Period()
	l := &licence{
		credentialType: c.Type,
		authority:      a.Authority,
		coverage:       a.StatusCoverage,
		handle:         c.Handle,
		identifier:     c.Identifier,
		from:           start,
		face:           c.Fields,
	}
	if !c.IsPresentation { // the end of a presentation code is its own
		l.until = expires
	}

	if c.IsBareFile() {
		l.file = c.File
	}

	return l
}

// A name is one way in which an authority may have named a licence in the status log.
type name struct {
	kind     statuslog.Kind
	subjects []trust.Subject // one for each available subject key
}

// licenceNames are all names of a licence. Rule V11 of docs/spec.md lists them.
type licenceNames struct {
	kind   statuslog.Kind  // of the events under own
	own    []trust.Subject // of its identifier and its handle, or of the range that a bare file's affirmation names
	others []name          // the signed ranges of a bare file

	missingKeys int  // number of the province's subject keys that are needed and unavailable
	strayHandle bool // the handle does not belong to the identifier, so an event by one name misses the other
}

func (l *licence) names(p *registry.Province, keys registry.SubjectKeys) licenceNames {
	n := licenceNames{kind: statuslog.KindCredential}
	if l.file != nil {
		n.kind = statuslog.KindAffirmation
		n.own, n.missingKeys = p.FileSubjects(keys, l.file.IssuerRangeDigest)
		for _, r := range slices.Backward(l.file.Ranges) { // a file can be cut back to an earlier revision
			subjects, _ := p.FileSubjects(keys, r.Digest)
			n.others = append(n.others, name{kind: statuslog.KindFile, subjects: subjects})
		}
	} else if l.identifier != "" {
		n.own, n.missingKeys = p.Subjects(keys, l.identifier)
	}

	if len(l.handle) == statuslog.HandleSize {
		if subject := statuslog.HandleSubject(l.handle); !slices.Contains(n.own, subject) {
			n.strayHandle = len(n.own) > 0 && n.missingKeys == 0
			n.own = append(n.own, subject)
		}
	}

	return n
}
