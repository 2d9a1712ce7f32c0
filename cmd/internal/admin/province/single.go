package province

import (
	"bytes"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A singleSignerPolicy decides which anchors of an import are marked as single signers.
type singleSignerPolicy struct {
	trustList *TrustList
	certPool  func() *certs.Pool // with the CAs of the draft and of the import
}

func (l *TrustList) newSingleSignerPolicy(specs []AnchorSpec) singleSignerPolicy {
	var importedCAs []*certs.Certificate
	for _, spec := range specs {
		if spec.Certificate.IsCA {
			importedCAs = append(importedCAs, spec.Certificate)
		}
	}

	return singleSignerPolicy{l, sync.OnceValue(func() *certs.Pool { return l.CertPool(importedCAs) })}
}

// shouldMark reports whether the anchor for cert must have the mark list.Anchor.Single. isMarked says
// whether the draft has marked it already, and isAllowed whether the operator has asked for the mark.
// The refusal is OverClaim.
func (p singleSignerPolicy) shouldMark(cert *certs.Certificate, isMarked, isAllowed bool) (bool, error) {
	if !isMarked && !isAllowed {
		return false, nil
	}

	if cert.IsCA || p.hasPathThroughCA(cert) {
		return false, nil // a mark would escape the CA's revocations
	}

	entry := p.trustList.membership.NationalEntry()
	switch {
	case entry.SingleSigners:
		return true, nil
	case isNationalSingleSigner(p.trustList.membership.NationalList, cert.Raw):
		return false, nil // the coordinator vouches for it
	case isMarked:
		return true, nil // it counts again if the grant returns
	}

	return false, trust.Refuse(trust.OverClaim,
		"no chain leads to a national root, and %s may not list its own single signers; ask the coordinator to run `hutong national admit --single-signers`",
		entry.Code)
}

func (p singleSignerPolicy) hasPathThroughCA(cert *certs.Certificate) bool {
	path, err := p.trustList.FindPathToRoot(p.certPool(), cert, nil)
	return err == nil && len(path) > 1
}

// isNationalSingleSigner reports whether nationalList, which may be nil, admits the DER certificate
// individually.
func isNationalSingleSigner(nationalList *national.Document, certificate []byte) bool {
	return nationalList != nil && slices.ContainsFunc(nationalList.Roots, func(root *certs.Certificate) bool {
		return !root.IsCA && bytes.Equal(root.Raw, certificate)
	})
}

// MarkForMove returns a copy of a pilot's anchors in which the province vouches for the single
// signers that pilotList has among its roots and newList does not, and the ids of those anchors. It
// marks nothing unless newList has the grant for that.
func MarkForMove(
	anchors []list.Anchor,
	province trust.Province,
	pilotList, newList *national.Document,
) (markedAnchors []list.Anchor, markedIDs []string) {
	markedAnchors = slices.Clone(anchors)
	if entry, isMember := newList.Province(province); !isMember || !entry.SingleSigners {
		return markedAnchors, nil
	}

	for i := range markedAnchors {
		a := &markedAnchors[i]
		losesRoot := isNationalSingleSigner(pilotList, a.Certificate) && !isNationalSingleSigner(newList, a.Certificate)
		if losesRoot && !a.Single {
			a.Single = true
			markedIDs = append(markedIDs, a.ID)
		}
	}

	return markedAnchors, markedIDs
}
