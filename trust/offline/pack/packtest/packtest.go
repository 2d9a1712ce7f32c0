// Package packtest makes and opens offline packs (see package pack) for tests, without the node
// that normally builds them. Its functions panic on errors that they do not return.
package packtest

import (
	"io"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// NewManifest returns a manifest with the next trust list and head of each province, and puts its
// parts into parts. The first province is its signer.
func NewManifest(world *trusttest.World, parts pack.Parts, provinces ...*trusttest.Province) pack.Manifest {
	m := pack.Manifest{Version: pack.FormatVersion, Signer: provinces[0].Code, IssuedAt: world.Now()}
	for _, raw := range world.RawNationalLists() {
		m.NationalLists = append(m.NationalLists, parts.Add(raw))
	}

	for _, p := range provinces {
		list := parts.Add(trusttest.Must(pack.MarshalListPart(p.NextList(nil).Raw)))
		m.Provinces = append(
			m.Provinces,
			pack.Province{Code: p.Code, TrustList: list, Head: p.NextHead(world.Now(), nil).Raw},
		)
	}

	return m
}

// Open verifies a response that contains all parts of its pack. It returns the errors of Download.
func Open(response []byte) (*pack.Pack, error) {
	v, _, err := Download(nil, func([]trust.Digest) ([]byte, error) { return response, nil })
	return v, err
}

// MustOpenBody is like Open, but reads and closes the body of a node's response, and panics on
// error.
func MustOpenBody(body io.ReadCloser) *pack.Pack {
	defer body.Close()
	return trusttest.Must(Open(trusttest.Must(io.ReadAll(body))))
}
