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
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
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

// oneLeaf is the log size that tests pass to AwaitPublished.
const oneLeaf = 1

func newListedKey(name string, role national.Role, code trust.Province) national.Key {
	return must(national.NewKey(keyNamed(name), role, code))
}

// keyring is shared by all worlds.
var keyring trusttest.Keyring

func keyNamed(name string) *sm2sig.PrivateKey { return keyring.Key(name) }

// A world is a few provinces with one node each, and the coordinator.
type world struct {
	*trusttest.World
	t         testing.TB
	network   mocknet.Mocknet
	at        map[trust.Province]*cluster
	provinces []trust.Province

	connsMu sync.Mutex
	conns   []network.Conn // all that were ever opened
}

// A cluster is one province's node with a registry in memory.
type cluster struct {
	w                *world
	code             trust.Province
	identity         crypto.PrivKey
	id               peer.ID
	addr             string
	host             host.Host
	reg              *fakeRegistry
	node             *Node
	metrics          *prometheus.Registry
	stop             context.CancelFunc
	done             chan struct{}
	exchangeInterval time.Duration // zero: the default
	clockOffset      time.Duration // of its clock
	subjectKeys      fakeKeyStore
	usageRecords     UsageRecordStore // nil: none are kept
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

var fourProvinces = []trust.Province{"310000", "330000", "440000", "510000"}

// newWorld makes provinces with registries that hold each other's national list, but starts no node.
func newWorld(t testing.TB, provinces ...trust.Province) *world {
	w := &world{t: t, network: mocknet.New(), at: make(map[trust.Province]*cluster), provinces: provinces}
	w.World = trusttest.NewWorld(trusttest.Config{Keys: &keyring})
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

	w.signNextNational(func(*national.List) {})
	for _, code := range provinces {
		w.at[code].reg = newFakeRegistry(code, w.NationalLists[0].Raw)
		w.at[code].reg.signNextList(func(*list.List) {})
	}

	t.Cleanup(w.closeNetwork)
	return w
}

// closeNetwork closes the network and every stream in it.
//
// Unlike a real network, mocknet opens streams on a closed connection, and ignores their deadlines.
// If a connection is closed just after it was opened, libp2p's identify protocol may open such a
// stream and wait on it for ever.
func (w *world) closeNetwork() {
	_ = w.network.Close()
	time.Sleep(time.Millisecond) // in a bubble, this waits until identify has opened its streams

	w.connsMu.Lock()
	defer w.connsMu.Unlock()

	for _, conn := range w.conns {
		for _, stream := range conn.GetStreams() {
			_ = stream.Reset()
		}
	}
}

func (w *world) recordConn(_ network.Network, conn network.Conn) {
	w.connsMu.Lock()
	defer w.connsMu.Unlock()

	w.conns = append(w.conns, conn)
}

// signNextNational signs the next national list after applying change.
func (w *world) signNextNational(change func(*national.List)) []byte {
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
	if err := w.network.LinkAll(); err != nil {
		w.t.Fatal(err)
	}
}

// disconnect ends the connection between two provinces and the ability to make one.
func (w *world) disconnect(a, b trust.Province) {
	ida := w.at[a].id
	idb := w.at[b].id
	for _, l := range w.network.LinksBetweenPeers(ida, idb) {
		if err := w.network.Unlink(l); err != nil {
			w.t.Fatal(err)
		}
	}

	if err := w.network.DisconnectPeers(ida, idb); err != nil {
		w.t.Fatal(err)
	}
}

// stateOf returns what c's registry has stored about a province.
func (c *cluster) stateOf(province trust.Province) *registry.Province {
	return c.reg.View().Provinces[province]
}

// addHost puts the province's host on the network, without a node: for hostile peers.
func (c *cluster) addHost() {
	h, err := c.w.network.AddPeer(c.identity, must(multiaddr.NewMultiaddr(c.addr)))
	if err != nil {
		c.w.t.Fatal(err)
	}

	h.Network().Notify(&network.NotifyBundle{ConnectedF: c.w.recordConn})
	c.host = h
}

func (c *cluster) config() Config {
	c.metrics = prometheus.NewRegistry()
	return must(Config{
		SubjectKeys:          c.subjectKeys,
		UsageRecords:         c.usageRecords,
		Identity:             c.identity,
		Listen:               "127.0.0.1:0",
		LocalProvince:        c.code,
		PinnedNationalDigest: c.reg.pin,
		Registry:             c.reg,
		Registerer:           c.metrics,
		ExchangeInterval:     c.exchangeInterval,
		Clock:                func() time.Time { return time.Now().Add(c.clockOffset) },
		Logger:               slog.New(slog.NewTextHandler(logOutput, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}.withDefaults())
}

// logOutput is where nodes of tests log to; set it to os.Stderr while looking for a fault.
var logOutput io.Writer = io.Discard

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

// addAndLinkHosts puts the hosts of all provinces on the network, but starts no node.
func (w *world) addAndLinkHosts() {
	for _, code := range w.provinces {
		w.at[code].addHost()
	}

	w.linkAll()
}

// startAll starts a node for every province, linked with all others.
func (w *world) startAll() {
	w.addAndLinkHosts()
	for _, code := range w.provinces {
		w.at[code].start()
	}
}

// assertHasLatestHeadOf checks that c has the same head, log and trust list of a province as that
// province itself.
func (c *cluster) assertHasLatestHeadOf(province trust.Province) {
	c.w.t.Helper()
	want := c.w.at[province].stateOf(province)
	got := c.reg.View().Provinces[province]
	switch {
	case got == nil || got.Head == nil:
		c.w.t.Errorf("%s holds no head of %s, want sequence %d", c.code, province, want.Head.Sequence)
	case got.Head.Digest != want.Head.Digest:
		c.w.t.Errorf("%s holds head %d of %s, want %d", c.code, got.Head.Sequence, province, want.Head.Sequence)
	case got.Log.Root != want.Log.Root:
		c.w.t.Errorf("%s holds %d leaves of %s, want %d with the same root", c.code, got.Log.Size, province, want.Log.Size)
	case got.List == nil || got.List.Digest != want.List.Digest:
		c.w.t.Errorf("%s holds another trust list of %s than %s itself", c.code, province, province)
	}
}

// assertHasNoHeadOf checks that c has accepted no head of a province.
func (c *cluster) assertHasNoHeadOf(province trust.Province) {
	c.w.t.Helper()
	if p := c.reg.View().Provinces[province]; p != nil && p.Head != nil {
		c.w.t.Errorf("%s holds head %d of %s, want none", c.code, p.Head.Sequence, province)
	}
}

// advanceClock lets d of fake time pass.
func advanceClock(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// counterValue returns the sum of a counter's samples that have all the given "name=value" labels.
func (c *cluster) counterValue(name string, labels ...string) int {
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

// payloadBytes names the size argument of newLeafAt and newLeaves.
type payloadBytes = int

// newLeafAt returns the bytes of a leaf; the federation does not look into them.
func newLeafAt(position uint64, size payloadBytes) []byte {
	signed := make([]byte, size)
	binary.BigEndian.PutUint64(signed, position)
	return statuslog.Leaf{Position: position, Recorded: trust.TimeOf(time.Now()), RawBatch: signed}.Marshal()
}

func newLeaves(n int, size payloadBytes) [][]byte {
	leaves := make([][]byte, n)
	for i := range leaves {
		leaves[i] = newLeafAt(uint64(i), payloadBytes(size+i%7))
	}

	return leaves
}

func signHeadAs(h head.Head, code trust.Province) []byte {
	return must(h.Sign(keyNamed(string(code) + " head")))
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

// smallLeafAt returns a leaf with the given position and a batch of ten bytes.
func smallLeafAt(position uint64) []byte { return newLeafAt(position, payloadBytes(10)) }
