package consensus

import (
	"crypto/rand"
	"flag"
	"sync"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/sm4/atrest"
)

var encrypted = flag.Bool("encrypted", false, "give the nodes a storage key; .ci/run lists the tests that support this")

var storageKeys = sync.OnceValue(func() *atrest.Keys {
	if !*encrypted {
		return nil
	}
	return consensustest.Must(atrest.NewKeys(consensustest.Must(sm2sig.Generate(rand.Reader))))
})
