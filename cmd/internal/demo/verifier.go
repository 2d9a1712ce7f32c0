package demo

import (
	"slices"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/builder"
)

// offerVerifier lets the nodes have the offline page's verifier built when the page is first
// opened. It must run before they start. It does nothing if this program contains the verifier, or
// if nobody will open a page.
func (s *story) offerVerifier(o Options) (stop func(), err error) {
	if !o.Serve || console.HasVerifier() {
		return func() {}, nil
	}

	if !builder.Available() {
		return func() {}, nil // nodes without a builder hide their links to the offline page
	}

	b, err := builder.Open(func(err error) {
		if o.Errors.Out != nil {
			o.Errors.Printf("hutong: %v\n", err)
		}
	})
	if err != nil {
		return nil, err
	}

	for _, n := range s.Nodes() {
		n.Env = append(slices.Clip(n.Env), console.BuilderVariable+"="+b.Port())
	}

	return func() { _ = b.Close() }, nil
}
