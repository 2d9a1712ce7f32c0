//go:build integration

package consensus_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Readers open the folder while the mirror writes, restarts and thereby replaces its files. Each
// sees all that was accepted before.
func TestReadWhileTheMirrorWrites(t *testing.T) {
	for name, keys := range map[string]*atrest.Keys{
		"plain":     nil,
		"encrypted": must(atrest.NewKeys(consensustest.Key("storage"))),
	} {
		t.Run(name, func(t *testing.T) {
			f := newMirrorFixture(t)
			f.cfg.FS = nil
			f.cfg.Dir = t.TempDir()
			f.cfg.StorageKeys = keys
			r := f.openMirror()
			f.assertNoError(r.AcceptUpdate(t.Context(), f.updateRevokingHandles(handleOfLeaf(0))))
			first := must(standalone.OpenReadOnly(f.cfg.Dir, standalone.Config{StorageKeys: keys}))
			defer first.Close()

			var accepted atomic.Int64
			const last = 24
			var readers sync.WaitGroup
			for range 2 {
				readers.Go(func() {
					for n := int64(0); n < last && !t.Failed(); runtime.Gosched() {
						n = accepted.Load()
						reader, err := standalone.OpenReadOnly(f.cfg.Dir, f.cfg)
						if err != nil {
							t.Error(err)
							return
						}

						assertHandleStatus(t, reader, handleOfLeaf(n), statuslog.StatusRevoked)
						reader.Close()
					}
				})
			}

			for n := int64(1); n <= last; n++ {
				f.assertNoError(r.AcceptUpdate(t.Context(), f.updateRevokingHandles(handleOfLeaf(n))))
				accepted.Store(n)
				if n%4 == 0 {
					f.assertNoError(r.Close())
					r = f.openMirror()
				}
			}

			readers.Wait()
			assertHandleStatus(t, first, handleOfLeaf(0), statuslog.StatusRevoked)
			assertHandleStatus(t, first, handleOfLeaf(1), noStatus)
		})
	}
}
