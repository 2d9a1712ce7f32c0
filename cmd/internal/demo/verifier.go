package demo

import (
	"slices"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/builder"
)

// startVerifierBuilder starts a server that builds the offline page's verifier when the page is
// first opened. It must run before the nodes start. It does nothing if this program contains the
// verifier, or if nobody will open a page.
func (s *story) startVerifierBuilder(opts Options) (stop func(), err error) {
	if !opts.Serve || console.HasOfflineVerifier() {
		return func() {}, nil
	}

	if !builder.Available() {
		return func() {}, nil // nodes without a builder hide their links to the offline page
	}

	b, err := builder.Open(func(err error) {
		if opts.ErrOut.Out != nil {
			opts.ErrOut.Printf("hutong: %v\n", err)
		}
	})
	if err != nil {
		return nil, err
	}

	for _, n := range s.Nodes() {
		n.Env = append(slices.Clip(n.Env), console.BuilderPortEnvVar+"="+b.Port())
	}

	return func() { _ = b.Close() }, nil
}
