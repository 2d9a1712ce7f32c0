//go:build integration

package consensus_test

import (
	"fmt"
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
			w := newWorld(t)
			w.cfg.FS = nil
			w.cfg.Dir = t.TempDir()
			w.cfg.StorageKeys = keys
			r := w.open()
			w.check(r.AcceptUpdate(t.Context(), w.revoke("0")))
			first := must(standalone.OpenReadOnly(w.cfg.Dir, standalone.Config{StorageKeys: keys}))
			defer first.Close()

			var accepted atomic.Int64
			const last = 24
			var readers sync.WaitGroup
			for range 2 {
				readers.Go(func() {
					for n := int64(0); n < last && !t.Failed(); runtime.Gosched() {
						n = accepted.Load()
						reader, err := standalone.OpenReadOnly(w.cfg.Dir, w.cfg)
						if err != nil {
							t.Error(err)
							return
						}

						wantStatus(t, reader, fmt.Sprint(n), statuslog.StatusRevoked)
						reader.Close()
					}
				})
			}

			for n := int64(1); n <= last; n++ {
				w.check(r.AcceptUpdate(t.Context(), w.revoke(fmt.Sprint(n))))
				accepted.Store(n)
				if n%4 == 0 {
					w.check(r.Close())
					r = w.open()
				}
			}

			readers.Wait()
			wantStatus(t, first, "0", statuslog.StatusRevoked)
			wantStatus(t, first, "1", 0)
		})
	}
}
