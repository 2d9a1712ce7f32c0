package province

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/ceremony/authority"
	"github.com/hutong-project/hutong/node/ceremony/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/list"
)

// An ImportedAnchor is an anchor whose certificate somebody else has issued: a licensed CA, or a partner.
type ImportedAnchor struct {
	ID, Name, Authority string            // each may be empty with a request, which has them
	Request             []byte            // of the authority, for its status key; nil: it signs no statuses itself
	Subjects            []string          // of a CA: whom it speaks for
	Lists               []list.StatusList // that its credentials name
	AnchorGrant                           // Coverage is none where it is empty
}

// statusKeys reads the request, and takes from it what was not said otherwise.
func (i *ImportedAnchor) statusKeys(province trust.Province) ([]list.StatusKey, error) {
	if i.Request == nil {
		return nil, nil
	}
	r, _, err := authority.ReadRequest(i.Request)
	if err != nil {
		return nil, err
	}
	i.ID, i.Name, i.Authority = cmp.Or(i.ID, r.ID), cmp.Or(i.Name, r.Name), cmp.Or(i.Authority, r.Authority)
	switch {
	case r.Province != province:
		return nil, trust.Refuse(trust.ForeignProvince, "the request is for province %s, this folder is of %s", r.Province, province)
	case r.Authority != i.Authority:
		return nil, trust.Refuse(trust.UnknownAuthority, "the request is of authority %s, not of %s", r.Authority, i.Authority)
	}
	return []list.StatusKey{{Key: r.StatusKey}}, nil
}

// typesOf returns the credential types to list: those that were named, else those that the certificate limits its key to.
func (i *ImportedAnchor) typesOf(c *certs.Certificate) ([]string, error) {
	if len(i.Types) > 0 {
		for _, t := range i.Types {
			if err := c.CanIssueType(t); err != nil && !i.Force {
				return nil, trust.Refuse(trust.OverClaim, "credential type %q: the certificate's %v", t, err)
			}
		}
		return i.Types, nil
	}
	types := c.CredentialTypes()
	if len(types) == 0 && slices.Contains(rolesOr(i.Roles), list.RoleIssuer) {
		return nil, errors.New("importing an anchor: name a credential type; the certificate names none")
	}
	return types, nil
}

// AnchorImport puts an anchor with a certificate that is there already (PEM) into the draft. It refuses what every node would refuse, with the
// same code, unless Force is set.
func (l *TrustList) ImportAnchor(certificate []byte, i ImportedAnchor, now trust.Time) (*list.Anchor, error) {
	keys, err := i.statusKeys(l.enrollment.Request.Code)
	switch err := cmp.Or(err, l.checkGrantable()); {
	case err != nil:
		return nil, err
	case i.ID == "" || i.Name == "" || i.Authority == "":
		return nil, errors.New("importing an anchor: name its id, name and authority, or the request that has them")
	case i.Coverage == list.CoverageLog && keys == nil && i.Signer != list.SignerOperator:
		return nil, errors.New("importing an anchor: coverage log wants a status key, in the authority's request, or operator as its signer")
	case l.Draft.find(i.ID) != nil:
		return nil, fmt.Errorf("importing an anchor: there is one with id %s; a renewed certificate is a new anchor", i.ID)
	case len(i.Formats) == 0:
		return nil, errors.New("importing an anchor: name at least one format")
	}
	chain, err := certs.ParseFile(certificate)
	if err != nil {
		return nil, fmt.Errorf("reading the certificate: %w", err)
	}
	if i.Types, err = i.typesOf(chain[0]); err != nil {
		return nil, err
	}
	if i.Formats, err = formatNames(i.Formats); err != nil {
		return nil, err
	}
	since := cmp.Or(i.Since, now)
	a := list.Anchor{
		ID: i.ID, Name: i.Name, Authority: i.Authority, Roles: rolesOr(i.Roles), Certificate: chain[0].Raw,
		Subjects: i.Subjects, CredentialTypes: slices.Clone(i.Types), Formats: i.Formats,
		Status: list.Granted, Since: since, StatusKeys: keys, StatusSigner: cmp.Or(i.Signer, list.SignerSelf),
		StatusCoverage: list.Coverage{Kind: cmp.Or(i.Coverage, list.CoverageNone)}, StatusLists: i.Lists,
	}
	if i.Coverage == list.CoverageLog {
		a.StatusCoverage.Since = since
	}
	draft := l.Draft.clone()
	draft.insert(a)
	if !i.Force {
		d, err := l.build(draft, now, signing.DefaultDays)
		if err != nil {
			return nil, err
		}
		for _, r := range list.Evaluate(d, l.enrollment.Entry(), l.enrollment.National.Roots).Refused {
			if r.ID == i.ID {
				return nil, trust.Refuse(r.Code, "%s", r.Detail)
			}
		}
	}
	return &a, l.saveDraft(draft, now)
}
