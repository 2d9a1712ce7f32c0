package browsertest

import (
	"log"
	"os"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/builder"
)

// verifierBuilder opens the builder for all nodes that this process starts afterwards. It lives as
// long as the process.
var verifierBuilder = sync.OnceValues(func() (*builder.Builder, error) {
	b, err := builder.Open(func(err error) { log.Print(err) })
	if err != nil {
		return nil, err
	}

	return b, os.Setenv(console.BuilderPortEnvVar, b.Port())
})

// BuildVerifier builds the verifier of the offline page from the source, once per process. A test
// calls it before it opens that page, because a build can take longer than a Page waits.
func BuildVerifier(t testing.TB) {
	t.Helper()
	b, err := verifierBuilder()
	if err == nil {
		_, err = b.Build()
	}

	if err != nil {
		t.Fatal(err)
	}
}
