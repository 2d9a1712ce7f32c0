package repair_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
)

const local = consensustest.LocalProvince

func must[T any](v T, err error) T { return consensustest.Must(v, err) }

// A cluster runs real nodes on an in-memory network. It must be used in a synctest bubble.
type cluster struct {
	t     *testing.T
	world *consensustest.World
	nodes []*node
}

// A node keeps its configuration and its data while it is stopped.
type node struct {
	*consensus.Registry // nil while stopped

	cfg       consensus.Config
	cancelRun func()
}

// inMemory keeps a node's data off the disk. Only Restore and Resync support that.
func inMemory(cfg *consensus.Config) {
	cfg.Dir = "data"
	cfg.FS = vfs.NewMem()
	cfg.LogStore = raft.NewInmemStore()
}

// onDisk keeps the data of n1 on the disk, where the other repairs look for the Raft log.
func onDisk(cfg *consensus.Config) {
	cfg.FS = unsyncedFS{store.DiskFS}
	if cfg.NodeID != "n1" {
		inMemory(cfg)
	}
}

// An unsyncedFS does not wait for the disk, which would take most of the time of these tests.
type unsyncedFS struct{ vfs.FS }

func (u unsyncedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return withoutSync(u.FS.Create(name, category))
}

func (u unsyncedFS) OpenDir(name string) (vfs.File, error) { return withoutSync(u.FS.OpenDir(name)) }

func withoutSync(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}

	return unsyncedFile{f}, nil
}

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error     { return nil }
func (unsyncedFile) SyncData() error { return nil }

// newCluster configures the nodes n1, n2 and so on, and starts none of them.
func newCluster(t *testing.T, size int, configure func(*consensus.Config)) *cluster {
	c := &cluster{t: t, world: consensustest.NewWorld()}
	var members []consensus.Member
	for i := 1; i <= size; i++ {
		// A repair checks that nothing listens at these addresses on the real network.
		members = append(members, consensus.Member{ID: fmt.Sprint("n", i), Address: fmt.Sprint("127.0.0.1:", i)})
	}

	network := new(pipeNetwork)
	for _, member := range members {
		cfg := consensus.Config{
			Dir:           filepath.Join(t.TempDir(), "data"),
			NodeID:        member.ID,
			BindAddr:      member.Address,
			Members:       members,
			Bootstrap:     true,
			LocalProvince: local,
			Pin:           c.world.National().Digest,
			ClusterNonce:  [32]byte{1},
			HeadKeys:      []*sm2sig.PrivateKey{c.world.Provinces[local].HeadKey()},
			Logger:        slog.New(slog.DiscardHandler),
			Network:       network,
			AuditRate:     -1,
			Exit:          func(code int) { panic(fmt.Sprint("a node exited with code ", code)) },
		}
		configure(&cfg)
		c.nodes = append(c.nodes, &node{cfg: cfg})
	}

	t.Cleanup(func() {
		c.stop(c.nodes...)
		time.Sleep(time.Minute) // Raft's own goroutines end by their timeouts
	})

	return c
}

// found starts all nodes, publishes the first lists and revokes one credential.
func (c *cluster) found() {
	c.start(c.nodes...)
	leader := c.waitForLeader()
	must(0, leader.AcceptNationalLists(c.t.Context(), c.world.RawNationalLists()))
	must(0, leader.PublishTrustList(c.t.Context(), c.world.Provinces[local].NextList(nil).Raw))
	c.revoke()
}

// revoke appends the next batch, and waits until all running nodes have a head that pins it.
func (c *cluster) revoke() {
	police := c.world.Provinces[local].Authorities[0]
	batch := police.NextBatch(consensustest.Revocation(fmt.Sprint(police.Number)))
	must(c.waitForLeader().AppendBatch(c.t.Context(), batch))

	c.waitFor("the publication", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *node) bool {
			if n.Registry == nil {
				return false
			}

			p := n.View().Provinces[local]
			return p == nil || p.Head == nil || p.Head.Log.Size < police.Number
		})
	})
}

func (c *cluster) start(nodes ...*node) {
	for _, n := range nodes {
		r := must(consensus.Open(n.cfg))
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { _ = r.Run(ctx) })

		n.Registry = r
		n.cancelRun = func() {
			cancel()
			running.Wait()
		}
	}
}

func (c *cluster) stop(nodes ...*node) {
	for _, n := range nodes {
		if n.Registry != nil {
			n.cancelRun()
			must(0, n.Close())
			n.Registry = nil
		}
	}
}

func (c *cluster) waitFor(what string, isDone func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); !isDone(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("waited a minute for %s", what)
		}
	}
}

func (c *cluster) waitForLeader() (leader *node) {
	c.t.Helper()
	c.waitFor("a leader", func() bool {
		for _, n := range c.nodes {
			if n.Registry == nil {
				continue
			}

			if _, _, isLeader := n.Leader(); isLeader && n.HasCaughtUp() {
				leader = n
			}
		}

		return leader != nil
	})

	return leader
}

// startAndView starts a node that is a cluster by itself, and returns its state once it leads.
func (c *cluster) startAndView(n *node) *registry.View {
	c.start(n)
	return c.waitForLeader().View()
}

func (n *node) takeBackup() []byte {
	var file bytes.Buffer
	must(n.WriteBackup(&file, nil))
	return file.Bytes()
}

func updateIdentity(cfg consensus.Config, change func(*datadir.Identity)) {
	must(0, must(datadir.Load(cfg.FileSystem(), cfg.Dir, cfg.Identity())).UpdateIdentity(change))
}

func editState(cfg consensus.Config, edit func(*store.Store, *store.Batch)) {
	db := must(store.Open(cfg.StoreConfig()))
	batch := db.NewBatch()
	edit(db, batch)
	must(0, batch.Commit())
	must(0, db.Sync())
	must(0, db.Close())
}

func flipLastBit(batch *store.Batch, key []byte) {
	value := bytes.Clone(must(batch.Load(key)))
	value[len(value)-1] ^= 1
	batch.Set(key, value)
}

// listSiblings returns the names of the data directory and the directories beside it.
func listSiblings(cfg consensus.Config) string {
	fsys := cfg.FileSystem()
	parent := strings.TrimSuffix(cfg.Dir, "data")
	return strings.Join(slices.Sorted(slices.Values(must(fsys.List(parent)))), " ")
}

// assertError checks that err wraps want and contains wantText.
func assertError(t *testing.T, call string, err, want error, wantText string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(fmt.Sprint(err), wantText) {
		t.Errorf("%s = %v, want %v with %q", call, err, want, wantText)
	}
}

// A pipeNetwork implements transport.Network in memory.
type pipeNetwork struct{ listeners sync.Map }

func (p *pipeNetwork) Listen(address string) (net.Listener, error) {
	l := &pipeListener{connCh: make(chan net.Conn)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	p.listeners.Store(address, l)
	return l, nil
}

func (p *pipeNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	value, ok := p.listeners.Load(address)
	if !ok {
		return nil, syscall.ECONNREFUSED
	}

	listener := value.(*pipeListener)
	client, server := net.Pipe()
	select {
	case listener.connCh <- server:
		return client, nil
	case <-listener.ctx.Done():
		return nil, syscall.ECONNREFUSED
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type pipeListener struct {
	connCh chan net.Conn
	ctx    context.Context // done once the listener is closed
	cancel func()
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.connCh:
		return conn, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.cancel()
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
