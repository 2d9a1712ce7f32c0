package federation

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/multiformats/go-multiaddr"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func proved(name string, role national.Role, code trust.Province) national.Key {
	return must(national.NewKey(key(name), role, code))
}

// keys is shared by all worlds.
var keys trusttest.Keyring

func key(name string) *sm2sig.PrivateKey { return keys.Key(name) }

// A world is a few provinces with one node each, and the coordinator.
type world struct {
	*trusttest.World
	t     *testing.T
	mn    mocknet.Mocknet
	at    map[trust.Province]*cluster
	order []trust.Province
}

// A cluster is one province's node with a registry in memory.
type cluster struct {
	w        *world
	code     trust.Province
	identity crypto.PrivKey
	id       peer.ID
	addr     string
	host     host.Host
	reg      *fakeRegistry
	node     *Node
	metrics  *prometheus.Registry
	stop     context.CancelFunc
	done     chan struct{}
	exchange time.Duration // zero: the default
	ahead    time.Duration // of its clock
	keys     heldKeys
	records  UsageRecordStore // nil: none are kept
}

// identityOf derives an Ed25519 key from a name, so that peer ids are the same in every run.
func identityOf(name string) crypto.PrivKey {
	seed := sha256.Sum256([]byte(name))
	private, _, err := crypto.GenerateEd25519Key(strings.NewReader(string(seed[:])))
	if err != nil {
		panic(err)
	}

	return private
}

var codes = []trust.Province{"310000", "330000", "440000", "510000"}

// newWorld makes provinces with registries that hold each other's national list, but starts no node.
func newWorld(t *testing.T, provinces ...trust.Province) *world {
	w := &world{t: t, mn: mocknet.New(), at: make(map[trust.Province]*cluster), order: provinces}
	w.World = trusttest.NewWorld(trusttest.Config{Keys: &keys})
	for i, code := range provinces {
		identity := identityOf(string(code))
		c := &cluster{
			w:        w,
			code:     code,
			identity: identity,
			id:       must(peer.IDFromPublicKey(identity.GetPublic())),
			addr:     fmt.Sprintf("/ip4/10.0.0.%d/tcp/4001", i+1),
		}
		w.at[code] = c
		w.Admit(code).Entry.Peers = []national.Peer{{ID: c.id.String(), Addrs: []string{c.addr}}}
	}

	w.publishNational(func(*national.List) {})
	for _, code := range provinces {
		w.at[code].reg = newFakeRegistry(code, w.NationalLists[0].Raw)
		w.at[code].reg.setList(func(*list.List) {})
	}

	t.Cleanup(func() { _ = w.mn.Close() })
	return w
}

// publishNational signs the next national list after applying change.
func (w *world) publishNational(change func(*national.List)) []byte {
	return w.NextNational(change).Raw
}

func suspend(code trust.Province) func(*national.List) {
	return func(l *national.List) {
		for i := range l.Provinces {
			if p := &l.Provinces[i]; p.Code == code {
				p.History = append(slices.Clone(p.History), national.Period{Status: p.Status, Since: p.Since})
				p.Status = national.Suspended
				p.Since = l.Issued
				p.Reason = "test"
			}
		}
	}
}

// linkAll makes every pair of hosts able to connect.
func (w *world) linkAll() {
	if err := w.mn.LinkAll(); err != nil {
		w.t.Fatal(err)
	}
}

// disconnect ends the connection between two provinces and the ability to make one.
func (w *world) disconnect(a, b trust.Province) {
	ida := w.at[a].id
	idb := w.at[b].id
	for _, l := range w.mn.LinksBetweenPeers(ida, idb) {
		if err := w.mn.Unlink(l); err != nil {
			w.t.Fatal(err)
		}
	}

	if err := w.mn.DisconnectPeers(ida, idb); err != nil {
		w.t.Fatal(err)
	}
}

// addHost puts the province's host on the network, without a node: for hostile peers.
func (c *cluster) addHost() {
	h, err := c.w.mn.AddPeer(c.identity, must(multiaddr.NewMultiaddr(c.addr)))
	if err != nil {
		c.w.t.Fatal(err)
	}

	c.host = h
}

func (c *cluster) config() Config {
	c.metrics = prometheus.NewRegistry()
	return must(Config{
		SubjectKeys:          c.keys,
		UsageRecords:         c.records,
		Identity:             c.identity,
		Listen:               "127.0.0.1:0",
		LocalProvince:        c.code,
		PinnedNationalDigest: c.reg.pin,
		Registry:             c.reg,
		Registerer:           c.metrics,
		ExchangeInterval:     c.exchange,
		Clock:                func() time.Time { return time.Now().Add(c.ahead) },
		Logger:               slog.New(slog.NewTextHandler(logTo, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}.withDefaults())
}

// logTo is where nodes of tests log to; set it to os.Stderr while looking for a fault.
var logTo io.Writer = io.Discard

// start puts the province's node on its host.
func (c *cluster) start() {
	if c.host == nil {
		c.addHost()
	}

	cfg := c.config()
	cfg.host = c.host
	c.node = must(New(cfg))
	c.run()
}

func (c *cluster) run() {
	var ctx context.Context
	ctx, c.stop = context.WithCancel(context.Background())
	c.done = make(chan struct{})
	go func() {
		defer close(c.done)
		if err := c.node.Run(ctx); err != nil {
			c.w.t.Errorf("Run of %s = %v, want nil", c.code, err)
		}
	}()

	c.w.t.Cleanup(c.close)
}

func (c *cluster) close() {
	if c.node == nil {
		return
	}

	c.stop()
	<-c.done
	if err := c.node.Close(); err != nil {
		c.w.t.Errorf("Close of %s = %v", c.code, err)
	}

	c.node = nil
}

// startAll starts a node for every province, linked with all others.
func (w *world) startAll() {
	for _, code := range w.order {
		w.at[code].addHost()
	}

	w.linkAll()
	for _, code := range w.order {
		w.at[code].start()
	}
}

// holds fails unless at holds exactly of's own newest head and log.
func (w *world) holds(at, of trust.Province) {
	w.t.Helper()
	want := w.at[of].reg.View().Provinces[of]
	got := w.at[at].reg.View().Provinces[of]
	switch {
	case got == nil || got.Head == nil:
		w.t.Errorf("%s holds no head of %s, want sequence %d", at, of, want.Head.Sequence)
	case got.Head.Digest != want.Head.Digest:
		w.t.Errorf("%s holds head %d of %s, want %d", at, got.Head.Sequence, of, want.Head.Sequence)
	case got.Log.Root != want.Log.Root:
		w.t.Errorf("%s holds %d leaves of %s, want %d with the same root", at, got.Log.Size, of, want.Log.Size)
	case got.List == nil || got.List.Digest != want.List.Digest:
		w.t.Errorf("%s holds another trust list of %s than %s itself", at, of, of)
	}
}

// holdsNone fails if at holds a head of of.
func (w *world) holdsNone(at, of trust.Province) {
	w.t.Helper()
	if p := w.at[at].reg.View().Provinces[of]; p != nil && p.Head != nil {
		w.t.Errorf("%s holds head %d of %s, want none", at, p.Head.Sequence, of)
	}
}

// bubble runs test on fake time. The world's cleanups run inside, so that a goroutine left over
// fails the test.
func bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, test)
}

// later lets d of fake time pass.
func later(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// counted returns the sum of a counter's values whose labels hold all of those given as "name=value".
func (c *cluster) counted(name string, labels ...string) int {
	c.w.t.Helper()
	families, err := c.metrics.Gather()
	if err != nil {
		c.w.t.Fatal(err)
	}

	sum := 0.0
	for _, f := range families {
		if f.GetName() != "hutong_federation_"+name {
			continue
		}

		for _, m := range f.GetMetric() {
			var have []string
			for _, l := range m.GetLabel() {
				have = append(have, l.GetName()+"="+l.GetValue())
			}

			if !slices.ContainsFunc(labels, func(want string) bool { return !slices.Contains(have, want) }) {
				sum += m.GetCounter().GetValue()
			}
		}
	}

	return int(sum)
}

// leaf returns the bytes of a leaf; the federation does not look into them.
func leaf(position uint64, size int) []byte {
	signed := make([]byte, size)
	binary.BigEndian.PutUint64(signed, position)
	return statuslog.Leaf{Position: position, Recorded: trust.TimeOf(time.Now()), RawBatch: signed}.Marshal()
}

func manyLeaves(n, size int) [][]byte {
	leaves := make([][]byte, n)
	for i := range leaves {
		leaves[i] = leaf(uint64(i), size+i%7)
	}

	return leaves
}

func issueHead(h head.Head, code trust.Province) []byte {
	return must(h.Sign(key(string(code) + " head")))
}

var _ Registry = (*fakeRegistry)(nil)

// emptyLog is the state of a log without leaves.
var emptyLog = registry.LogInfo{Root: statuslog.EmptyRoot()}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}
