package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state/audit"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// localBatchCount is the number of batches that startAuditedCluster appends: enough for two
// complete subtrees at level 3 and a partial one.
const localBatchCount = 19

// startAuditedCluster starts a cluster that audits itself every minute. Its state has a national
// list, two local trust lists, a foreign province, and a few batches and heads.
func startAuditedCluster(t *testing.T, n int) *cluster {
	c := startCluster(t, n, func(cfg *Config) { cfg.AuditInterval = time.Minute })
	c.publishInitialLists()
	p := c.world.Provinces[local]
	m := c.leader()
	for number := range uint64(localBatchCount) {
		first := consensustest.Revocation(fmt.Sprint(number))
		second := consensustest.Revocation(fmt.Sprint("b", number))
		_, err := m.AppendBatch(t.Context(), p.SignBatch(number+1, first, second))
		if err != nil {
			t.Fatal(err)
		}
	}

	if err := m.PublishTrustList(t.Context(), p.NextList(nil).Raw); err != nil {
		t.Fatal(err)
	}

	f := c.world.Provinces[consensustest.ForeignProvince]
	l := f.NextList(nil)
	f.Append(now(), f.SignBatch(1, consensustest.Revocation("f")))
	f.NextHead(now(), nil)
	if err := m.AcceptUpdate(t.Context(), newFullUpdate(f, l)); err != nil {
		t.Fatal(err)
	}

	time.Sleep(10 * time.Second)
	c.waitForReplication()
	return c
}

// Every node audits an intact state completely and repeatedly. An audit starts every minute.
func TestAuditOfASoundState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startAuditedCluster(t, 3)
		time.Sleep(5 * time.Minute)
		for _, m := range c.nodes {
			if err := m.replica.Supervisor().Failure(); err != nil {
				t.Fatalf("%s stopped: %v", m.id, err)
			}

			// a national list by two of its keys and of the chain's, four trust lists, three heads,
			// the batches
			const minSignaturesPerPass = 7 + localBatchCount + 1
			passes := m.healthWatcher.auditor.PassCount()
			signatures := m.healthWatcher.auditor.SignatureCount()
			if passes < 3 {
				t.Errorf("%s: PassCount() = %d, want at least 3", m.id, passes)
			}

			if signatures < minSignaturesPerPass*passes {
				t.Errorf("%s: SignatureCount() = %v, want at least %v", m.id, signatures, minSignaturesPerPass*passes)
			}
		}
	})
}

// Signatures from before a new epoch still verify, so the audit, which starts every minute, keeps
// passing.
func TestAuditAcrossEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startAuditedCluster(t, 1)
		m := c.nodes[0]
		p := c.world.Provinces[local]
		log := m.View().Provinces[local].Log
		c.startEpoch(local, national.LogState{Size: log.Size, Root: log.Root})
		next := p.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		})

		if err := m.PublishTrustList(t.Context(), next.Raw); err != nil {
			t.Fatal(err)
		}

		passes := m.healthWatcher.auditor.PassCount()
		time.Sleep(5 * time.Minute)
		if err := m.replica.Supervisor().Failure(); err != nil {
			t.Errorf("the node stopped: %v", err)
		}

		if got := m.healthWatcher.auditor.PassCount(); got < passes+3 {
			t.Errorf("PassCount() = %d, want at least %d", got, passes+3)
		}
	})
}

// One changed byte in the basis of a verdict stops the node, which names the entry. The cluster
// starts with 19 local batches and one foreign batch, and audits itself every minute.
func TestAuditNoticesAChangedByte(t *testing.T) {
	subject := consensustest.Revocation("1").Subject
	for name, test := range map[string]struct {
		key           func(c *cluster, m *node) []byte
		offsetFromEnd int // of the byte to change, or deleteKey
		want          string
	}{
		"a batch's signature": {
			key:           func(*cluster, *node) []byte { return store.LeafPartKey(local, 3, 0) },
			offsetFromEnd: 5,
			want:          "leaf 3 of the log of 310000: the signature of key",
		},
		"a batch's content": {
			key:           func(*cluster, *node) []byte { return store.LeafPartKey(local, 3, 0) },
			offsetFromEnd: 120,
			want:          "leaf 3 of the log of 310000",
		},
		"a foreign batch": {
			key:           func(*cluster, *node) []byte { return store.LeafPartKey(foreign, 0, 0) },
			offsetFromEnd: 5,
			want:          "leaf 0 of the log of 330000",
		},
		"a subtree's root": {
			key:           func(*cluster, *node) []byte { return store.TreeNodeKey(local, 3, 1) },
			offsetFromEnd: 7,
			want:          "root 1 at level 3 of the log of 310000: hash mismatch: the stored hash is",
		},
		"a larger one's": {
			key:           func(*cluster, *node) []byte { return store.TreeNodeKey(local, 4, 0) },
			offsetFromEnd: 32,
			want:          "root 0 at level 4 of the log of 310000",
		},
		"leaf metadata": {
			key:           func(*cluster, *node) []byte { return store.LeafMetadataKey(local, 2) },
			offsetFromEnd: 3,
			want:          "leaf 2 of the log of 310000",
		},
		"an event": {
			key: func(*cluster, *node) []byte {
				return store.EventKey(local, uint8(statuslog.KindCredential), subject, consensustest.Police, 1, 0)
			},
			offsetFromEnd: deleteKey,
			want:          "leaf 1 of the log of 310000: stored event 0",
		},
		"the first national list": {
			key:           func(*cluster, *node) []byte { return store.NationalListKey(1) },
			offsetFromEnd: 300,
			want:          "national list",
		},
		"the trust list in force": {
			key: func(c *cluster, m *node) []byte {
				return lastBlockKey(c.t, m, local, m.View().Provinces[local].List.Digest)
			},
			offsetFromEnd: 40,
			want:          "trust list",
		},
		"what was found out about a trust list": {
			key:           func(*cluster, *node) []byte { return store.ListFactsKey(local) },
			offsetFromEnd: 1,
			want:          "the findings of trust list",
		},
		"a foreign head": {
			key:           func(*cluster, *node) []byte { return store.HeadKey(consensustest.ForeignProvince) },
			offsetFromEnd: 40,
			want:          "head",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startAuditedCluster(t, 1)
				m := c.nodes[0]
				corruptStoredValue(t, m, test.key(c, m), test.offsetFromEnd)
				c.waitFor("the node to stop", func() bool { return m.replica.Supervisor().Failure() != nil })
				var stopErr *StopError
				var verifyErr *audit.VerificationError
				err := m.replica.Supervisor().Failure()
				if !errors.As(err, &stopErr) {
					t.Fatalf("Failure() = %v, want a StopError", err)
				}

				if stopErr.Code != ExitCorruptState {
					t.Fatalf("exit code = %d (%v), want %d", stopErr.Code, err, ExitCorruptState)
				}

				if !errors.As(err, &verifyErr) {
					t.Fatalf("Failure() = %v, want a VerificationError", err)
				}

				if !strings.Contains(verifyErr.Error(), test.want) {
					t.Errorf("the fault is %q, want %q in it", verifyErr, test.want)
				}
			})
		})
	}
}

// deleteKey is the offset at which corruptStoredValue deletes the key instead.
const deleteKey = 0

// corruptStoredValue changes one byte of a stored value, counted from its end.
func corruptStoredValue(t *testing.T, m *node, key []byte, offsetFromEnd int) {
	t.Helper()
	v, err := m.replica.Store().View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	value, err := v.Load(key)
	if err != nil || len(value) < offsetFromEnd {
		t.Fatalf("the value of %q = %d bytes, %v, want at least %d", key, len(value), err, offsetFromEnd)
	}

	b := m.replica.Store().NewBatch()
	b.Delete(key)
	if offsetFromEnd > 0 {
		changed := bytes.Clone(value)
		changed[len(changed)-offsetFromEnd] ^= 1
		b.Set(key, changed)
	}

	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}
}

// A missing subtree root is a fault too, because proofs need it.
func TestAuditNoticesAMissingRoot(t *testing.T) {
	const level, index = 3, 0 // the first eight of the cluster's leaves
	synctest.Test(t, func(t *testing.T) {
		c := startAuditedCluster(t, 1)
		m := c.nodes[0]
		b := m.replica.Store().NewBatch()
		b.Delete(store.TreeNodeKey(local, level, index))
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}

		c.waitFor("the node to stop", func() bool { return m.replica.Supervisor().Failure() != nil })
		var verifyErr *audit.VerificationError
		err := m.replica.Supervisor().Failure()
		want := "root 0 at level 3 of the log of 310000"
		if !errors.As(err, &verifyErr) || !strings.Contains(verifyErr.Error(), want) {
			t.Errorf("the node stopped for %v, want a fault that names the root", err)
		}
	})
}

// After a restart, the audit continues its pass instead of verifying all batches again.
func TestAuditResumesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rate := 10 // signatures a second: a pass takes a while
		c := startCluster(t, 1, func(cfg *Config) {
			cfg.AuditInterval = time.Minute
			cfg.AuditRate = rate
		})

		c.publishInitialLists()
		m := c.nodes[0]
		p := c.world.Provinces[local]
		const batches = 400
		for number := range uint64(batches) {
			_, err := m.AppendBatch(t.Context(), p.SignBatch(number+1, consensustest.Revocation(fmt.Sprint(number))))
			if err != nil {
				t.Fatal(err)
			}
		}

		c.waitFor("some of the audit", func() bool { return m.healthWatcher.auditor.SignatureCount() > 250 })
		c.stop(m)
		c.start(m)
		c.leader() // waits for the election
		c.waitFor("the rest of the audit", func() bool { return m.healthWatcher.auditor.PassCount() > 0 })
		if got := m.healthWatcher.auditor.SignatureCount(); got > batches-100 {
			t.Errorf("after a restart the pass verified %d signatures, want only the rest of %d", got, batches)
		}
	})
}

// An audit of one province's log, which a recovery runs, ignores corruption in other logs.
func TestAuditOfOneLog(t *testing.T) {
	const offsetFromEnd = 5
	synctest.Test(t, func(t *testing.T) {
		c := startAuditedCluster(t, 1)
		m := c.nodes[0]
		corruptStoredValue(t, m, store.LeafPartKey(consensustest.ForeignProvince, 0, 0), offsetFromEnd)

		auditor := audit.New(audit.Config{OpenView: m.replica.Store().View, Pin: m.cfg.Pin, SignatureRate: 1000})
		if err := auditor.AuditOnce(t.Context(), local, nil); err != nil {
			t.Errorf("AuditOnce(the local province) = %v, want nil", err)
		}

		if err := auditor.AuditOnce(t.Context(), consensustest.ForeignProvince, nil); err == nil {
			t.Error("AuditOnce(the corrupt province) = nil, want a fault")
		}
	})
}

// The work of a pass must not grow with the number of old lists. An audit that read the corrupt
// list would fail.
func TestAuditDoesNotReadOldLists(t *testing.T) {
	const offsetFromEnd = 40
	synctest.Test(t, func(t *testing.T) {
		m := startAuditedCluster(t, 1).nodes[0]
		oldDigest := m.View().Provinces[local].List.Previous
		corruptStoredValue(t, m, store.ListManifestKey(local, oldDigest), offsetFromEnd)
		if err := runAudit(t, m, local); err != nil {
			t.Errorf("AuditOnce() = %v, want nil", err)
		}
	})
}

// To verify a batch whose key is no longer listed, the audit reads the earlier trust list. The
// cluster starts with one foreign list and one batch signed under it.
func TestAuditFindsADroppedKeyInAnOldList(t *testing.T) {
	const offsetFromEnd = 40
	synctest.Test(t, func(t *testing.T) {
		c := startAuditedCluster(t, 1)
		m := c.nodes[0]
		p := c.world.Provinces[foreign]
		shrunkList := p.NextList(func(l *list.List) { l.Anchors = []list.Anchor{} })
		p.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newUpdateFromLeaf(p, shrunkList, 1)); err != nil {
			t.Fatal(err)
		}

		if err := runAudit(t, m, foreign); err != nil {
			t.Fatalf("AuditOnce() = %v, want nil", err)
		}

		corruptStoredValue(t, m, lastBlockKey(t, m, foreign, shrunkList.Previous), offsetFromEnd)
		err := runAudit(t, m, foreign)
		if _, ok := errors.AsType[*audit.VerificationError](err); !ok {
			t.Errorf("AuditOnce() with the key in a corrupt list = %v, want a VerificationError", err)
		}
	})
}

// runAudit audits the documents and one log, as a node does after a restart.
func runAudit(t *testing.T, m *node, province trust.Province) error {
	auditor := audit.New(audit.Config{OpenView: m.replica.Store().View, Pin: m.cfg.Pin, SignatureRate: 1000})
	return auditor.AuditOnce(t.Context(), province, nil)
}
