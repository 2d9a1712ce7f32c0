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

// shouldMark reports whether the anchor of spec must have the mark list.Anchor.Single. listedAnchor is
// that anchor in the draft, or nil. The refusal is OverClaim.
func (p singleSignerPolicy) shouldMark(spec AnchorSpec, listedAnchor *list.Anchor) (bool, error) {
	isMarked := listedAnchor != nil && listedAnchor.Single
	if !isMarked && !spec.AllowSingle {
		return false, nil
	}

	cert := spec.Certificate
	if cert.IsCA || p.hasPathThroughCA(cert) {
		return false, nil // a mark would escape the CA's revocations
	}

	entry := p.trustList.membership.NationalEntry()
	switch {
	case isNationalSingleSigner(p.trustList.membership.NationalList, cert.Raw):
		return entry.SingleSigners, nil // without the grant, the coordinator vouches for it
	case isMarked:
		return true, nil // even without the grant, so that it counts again if the grant returns
	case !entry.SingleSigners:
		return false, trust.Refuse(trust.OverClaim,
			"no chain leads to a national root, and %s may not list its own single signers; ask the coordinator to run `hutong national admit request.json --single-signers`, which needs format version 2",
			entry.Code)
	}

	return true, nil
}

// ErrLostRoot is the error for a signer that would become a single signer only because the coordinator
// has removed its root, perhaps after a compromise. Its fingerprint is genuine, so its authority would
// confirm it.
var ErrLostRoot = trust.Refuse(trust.NotChained,
	"the signer or its CA is listed, but its root is not in the national list; if the coordinator has removed that root, the authority needs a new certificate; otherwise ask the coordinator to add the root")

func (p singleSignerPolicy) hasPathThroughCA(cert *certs.Certificate) bool {
	path, err := p.trustList.FindPathToRoot(p.certPool(), cert, nil)
	return err == nil && len(path) > 1
}

// hasLostRoot reports whether a certificate that shouldMark marks once had a root: its anchor is listed
// without the mark, or a CA of the pool has signed it.
func (p singleSignerPolicy) hasLostRoot(cert *certs.Certificate, listedAnchor *list.Anchor) bool {
	if isNationalSingleSigner(p.trustList.membership.NationalList, cert.Raw) {
		return false
	}

	if listedAnchor != nil {
		return !listedAnchor.Single
	}

	top := p.certPool().UntrustedChainTop(cert)
	return top != nil && top.Digest() != cert.Digest()
}

// isNationalSingleSigner reports whether nationalList, which may be nil, admits the DER certificate
// individually.
func isNationalSingleSigner(nationalList *national.Document, certificate []byte) bool {
	return nationalList != nil && slices.ContainsFunc(nationalList.Roots, func(root *certs.Certificate) bool {
		return !root.IsCA && bytes.Equal(root.Raw, certificate)
	})
}

// MarkForMove returns a copy of a pilot's anchors in which the province vouches for the single
// signers that pilotList has among its roots and that have no path under newList, and the ids of those
// anchors. It marks nothing unless newList has the grant for that.
func MarkForMove(
	anchors []list.Anchor,
	province trust.Province,
	pilotList, newList *national.Document,
) (markedAnchors []list.Anchor, markedIDs []string) {
	markedAnchors = slices.Clone(anchors)
	if entry, isMember := newList.Province(province); !isMember || !entry.SingleSigners {
		return markedAnchors, nil
	}

	pool := sync.OnceValue(func() *certs.Pool { return certs.NewPool(newList.Roots, parseCAs(nil, anchors)) })
	for i := range markedAnchors {
		a := &markedAnchors[i]
		if a.Single || !isNationalSingleSigner(pilotList, a.Certificate) {
			continue
		}

		if cert, err := certs.Parse(a.Certificate); err == nil && !hasPath(pool(), cert) {
			a.Single = true
			markedIDs = append(markedIDs, a.ID)
		}
	}

	return markedAnchors, markedIDs
}

func hasPath(pool *certs.Pool, cert *certs.Certificate) bool {
	_, err := pool.FindPath(cert, certs.PathOptions{}, nil)
	return err == nil
}
