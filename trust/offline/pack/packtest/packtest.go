// Package packtest makes and opens offline packs (see package pack) for tests, without the node
// that normally builds them. Its functions panic on errors that they do not return.
package packtest

import (
	"io"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Manifest returns a manifest with the next trust list and head of each province, and puts its
// parts into parts. The first province is its signer.
func Manifest(w *trusttest.World, parts pack.Parts, provinces ...*trusttest.Province) pack.Manifest {
	m := pack.Manifest{Version: pack.FormatVersion, Signer: provinces[0].Code, IssuedAt: w.Now()}
	for _, raw := range w.Raws() {
		m.NationalLists = append(m.NationalLists, parts.Add(raw))
	}

	for _, p := range provinces {
		list := parts.Add(trusttest.Must(pack.MarshalListPart(p.NextList(nil).Raw)))
		m.Provinces = append(m.Provinces, pack.Province{Code: p.Code, TrustList: list, Head: p.NextHead(w.Now(), nil).Raw})
	}

	return m
}

// Open verifies an answer that has all parts of its pack. It returns the errors of Download.
func Open(answer []byte) (*pack.Pack, error) {
	v, _, err := Download(nil, func([]trust.Digest) ([]byte, error) { return answer, nil })
	return v, err
}

// Of is Open for the body of a node's response, which it closes.
func Of(body io.ReadCloser) *pack.Pack {
	defer body.Close()
	return trusttest.Must(Open(trusttest.Must(io.ReadAll(body))))
}
