package province

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/authority"
	"github.com/hutong-project/hutong/cmd/internal/ceremony/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An ImportedAnchor is an anchor whose certificate was issued by a licensed CA or a partner.
type ImportedAnchor struct {
	ID, Name, Authority string            // default: the values in Request
	Request             []byte            // the authority's request, with its status key; nil if it signs no batches
	Subjects            []string          // for a CA: the end entities that it vouches for
	Lists               []list.StatusList // the status lists that its credentials refer to
	AnchorGrant                           // Coverage defaults to none
}

// statusKeys returns the request's status key and fills empty fields of i from the request.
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
		return nil, trust.Refuse(trust.ForeignProvince, "the request is for province %s, but the key directory belongs to %s", r.Province, province)
	case r.Authority != i.Authority:
		return nil, trust.Refuse(trust.UnknownAuthority, "the request is from authority %s, want %s", r.Authority, i.Authority)
	}
	return []list.StatusKey{{Key: r.StatusKey}}, nil
}

// typesOf returns the requested credential types or, by default, those to which the certificate is restricted.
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
	if len(types) == 0 && i.needsTypes() {
		return nil, errors.New("importing an anchor: name a credential type; the certificate names none")
	}
	return types, nil
}

// ImportAnchor adds an anchor with an existing certificate to the draft. Unless Force is set, it rejects an anchor that nodes would
// reject, with the same code.
func (l *TrustList) ImportAnchor(certificate []byte, i ImportedAnchor, now trust.Time) (*list.Anchor, error) {
	keys, err := i.statusKeys(l.enrollment.Request.Code)
	switch err := cmp.Or(err, l.checkGrantable()); {
	case err != nil:
		return nil, err
	case i.ID == "" || i.Name == "" || i.Authority == "":
		return nil, errors.New("importing an anchor: name its id, name and authority, or the request that has them")
	case i.Coverage == list.CoverageLog && keys == nil && i.Signer != list.SignerOperator:
		return nil, errors.New("importing an anchor: coverage log requires a status key in the authority's request, or the operator as signer")
	case l.Draft.find(i.ID) != nil:
		return nil, fmt.Errorf("importing an anchor: id %s is in use; a renewed certificate is a new anchor", i.ID)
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
		ID: i.ID, Name: i.Name, Authority: i.Authority, Roles: rolesOrIssuer(i.Roles), Certificate: chain[0].Raw,
		Subjects: i.Subjects, CredentialTypes: slices.Clone(i.Types), Formats: i.Formats,
		Status: list.Granted, Since: since, StatusKeys: keys, StatusSigner: cmp.Or(i.Signer, list.SignerSelf),
		StatusCoverage: list.Coverage{Kind: cmp.Or(i.Coverage, list.CoverageNone), Interval: i.Interval}, StatusLists: i.Lists,
	}
	if i.Coverage == list.CoverageLog {
		a.StatusCoverage.Since = since
	}
	limitCopyMaker(&a)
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
