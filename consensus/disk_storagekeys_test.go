package consensus

import (
	"crypto/rand"
	"sync"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// encrypted gives the nodes a storage key. The build tag of that name sets it; .ci/run lists the
// tests that support this.
var encrypted bool

var storageKeys = sync.OnceValue(func() *atrest.Keys {
	if !encrypted {
		return nil
	}

	return consensustest.Must(atrest.NewKeys(consensustest.Must(sm2sig.Generate(rand.Reader))))
})
