package remote

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Province is what all authorities share under one trust list. Its exported fields do not change.
type Province struct {
	SubjectKeys []*statuslog.SubjectKey // the current key first
	// CodeTypes holds the types that any anchor of the province may issue as QR codes. It only selects
	// among subject keys, so it is empty unless there are several.
	CodeTypes map[string]bool

	code      trust.Province
	trustList trust.Digest
	// listedAuthorities holds the sorted codes of the province's authorities. Few sources have rows of
	// other authorities, so it is nil until IsListed needs it.
	listedAuthorities atomic.Pointer[[]string]
}

// loadProvince returns the details of the province under the trust list of profile. Only the first authority
// that sees a list asks the node, which audits each read of the subject keys. A province may have no subject key
// yet. That is not an error, but the node is then asked again at each call.
func (n *Node) loadProvince(ctx context.Context, token string, profile *api.AuthorityProfile) (*Province, error) {
	if p := n.province.Load(); p != nil && p.trustList == profile.TrustList && p.SubjectKeys != nil {
		return p, nil
	}

	keys, err := callWithRetry(ctx, n, func() (api.SubjectKeys, error) {
		return n.Client.SubjectKeys(ctx, token)
	})

	if err != nil && !hasProblemCode(err, route.ErrNoSubjectKey.Code) {
		return nil, err
	}

	p := &Province{code: profile.Province, trustList: profile.TrustList}
	for _, k := range keys.Keys {
		secret, _ := hex.DecodeString(k.Key) // after an error, the secret is too short and is rejected below
		key, err := statuslog.ReadSubjectKey(secret)
		if err != nil {
			return nil, err
		}

		p.SubjectKeys = append(p.SubjectKeys, key)
	}

	if len(p.SubjectKeys) > 1 {
		if p.CodeTypes, err = n.fetchCodeTypes(ctx, p.code); err != nil {
			return nil, err
		}
	}

	n.province.Store(p)
	return p, nil
}

// LatestTrustList returns the digest of the trust list that an authority has loaded last, or zero.
func (n *Node) LatestTrustList() trust.Digest {
	if p := n.province.Load(); p != nil {
		return p.trustList
	}

	return trust.Digest{}
}

// fetchCodeTypes returns, for the code of each type in the province, whether that type is issued as a QR code.
func (n *Node) fetchCodeTypes(ctx context.Context, province trust.Province) (map[string]bool, error) {
	listed, err := callWithRetry(ctx, n, func() (api.ListedTypes, error) {
		return n.Client.ListedTypes(ctx, province)
	})
	if err != nil {
		return nil, fmt.Errorf("reading the province's credential types: %w", err)
	}

	codeTypes := map[string]bool{}
	for _, t := range listed.Types {
		codeTypes[t.Code] = t.IssuedAsCode
	}

	return codeTypes, nil
}

// IsListed reports whether the province's trust list has an anchor for the authority with this code. It asks
// the node once for each trust list. Some authority must have been loaded.
func (n *Node) IsListed(ctx context.Context, code string) (bool, error) {
	p := n.province.Load()
	if p.listedAuthorities.Load() == nil {
		listed, err := callWithRetry(ctx, n, func() (api.ListedAuthorities, error) {
			return n.Client.ListedAuthorities(ctx, p.code)
		})
		if err != nil {
			return false, fmt.Errorf("reading the province's authorities: %w", err)
		}

		p.listedAuthorities.Store(&listed.Authorities)
	}

	_, isListed := slices.BinarySearch(*p.listedAuthorities.Load(), code)
	return isListed, nil
}
