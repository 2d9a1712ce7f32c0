//go:build integration

package consensus

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// tcpCluster is a cluster with real disks, ports and handshakes.
type tcpCluster struct {
	t       *testing.T
	ctx     context.Context
	world   *consensustest.World
	configs map[string]Config

	runningNodes
	runErrs map[string]chan error // under mu
}

func newTCPCluster(t *testing.T, ids ...string) *tcpCluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	c := &tcpCluster{
		t:            t,
		ctx:          ctx,
		world:        consensustest.NewWorld(),
		configs:      map[string]Config{},
		runningNodes: runningNodes{nodes: registriesByID{}},
		runErrs:      map[string]chan error{},
	}
	var members []Member
	for _, id := range ids {
		members = append(members, Member{ID: id, Address: freeports.Address()})
	}

	for _, m := range members {
		c.configure(m, members)
	}

	t.Cleanup(func() {
		for id := range c.configs {
			c.stop(id)
		}

		cancel()
	})

	return c
}

func (c *tcpCluster) configure(m Member, members []Member) {
	cfg := newDiskConfig(c.t, c.world, filepath.Join(c.t.TempDir(), "node"))
	cfg.NodeID = m.ID
	cfg.BindAddr = m.Address
	cfg.Members = members
	cfg.OperatorKey = c.world.Provinces[local].OperatorKey()
	cfg.HeartbeatTimeout = 150 * time.Millisecond
	cfg.MembershipCheckInterval = 50 * time.Millisecond
	cfg.ClusterNonce = trust.Digest{5}
	c.configs[m.ID] = cfg
}

func (c *tcpCluster) start(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		var r *Registry
		var err error

		// The previous instance closes its files only after other nodes have stopped reading from it.
		c.waitFor("the files are closed", func() bool {
			r, err = Open(c.configs[id])
			return err == nil || !strings.Contains(err.Error(), "lock held by current process")
		})
		if err != nil {
			c.t.Fatal(err)
		}

		runErr := make(chan error, 1)
		go func() { runErr <- r.Run(c.ctx) }()
		c.mu.Lock()
		c.nodes[id] = r
		c.runErrs[id] = runErr
		c.mu.Unlock()
	}
}

func (c *tcpCluster) stop(id string) {
	c.t.Helper()
	r := c.remove(id)
	if r == nil {
		return
	}

	if err := r.Close(); err != nil && !errors.Is(err, ErrClosed) {
		c.t.Errorf("Close(%s) = %v", id, err)
	}
}

func (c *tcpCluster) leader() *Registry {
	c.t.Helper()
	c.mu.Lock()
	nodes := maps.Clone(c.nodes)
	c.mu.Unlock()
	return nodes[waitForLeaderID(c.t, c.ctx, nodes)]
}

func (c *tcpCluster) waitFor(what string, done func() bool) {
	c.t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()

	for !done() {
		select {
		case <-tick.C:
		case <-c.ctx.Done():
			c.t.Fatalf("waiting for: %s", what)
		}
	}
}

// publishInitialLists publishes the first lists.
func (c *tcpCluster) publishInitialLists() {
	c.t.Helper()
	c.waitFor("the national list is accepted", func() bool {
		return c.leader().AcceptNationalLists(c.ctx, c.world.RawNationalLists()) == nil
	})

	list := c.world.Provinces[local].NextList(nil).Raw
	c.waitFor("the trust list is published", func() bool { return c.leader().PublishTrustList(c.ctx, list) == nil })
}

// appendBatch appends a batch of one event, and retries until the outcome is known.
func (c *tcpCluster) appendBatch(number uint64, event statuslog.Event) {
	c.t.Helper()
	batch := c.world.Provinces[local].SignBatch(number, event)
	err := retryWrite(c.ctx, func() error {
		_, err := c.leader().AppendBatch(c.ctx, batch)
		return err
	})
	if err != nil {
		c.t.Errorf("AppendBatch(%d) = %v", number, err)
	}
}

// waitForExit waits until a node stops itself, checks its exit code, and closes it.
func (c *tcpCluster) waitForExit(id string, code int) {
	c.t.Helper()
	select {
	case err := <-c.runErrs[id]:
		var stop *StopError
		if !errors.As(err, &stop) || stop.Code != code {
			c.t.Errorf("%s ended with %v, want exit code %d", id, err, code)
		}
	case <-c.ctx.Done():
		c.t.Errorf("%s runs on, want it to stop with exit code %d", id, code)
	}

	c.stop(id)
}

// waitForIsolation waits until a running node reports that it is isolated for the given reason.
func (c *tcpCluster) waitForIsolation(id, reason string) {
	c.t.Helper()
	c.waitFor(id+" is isolated", func() bool {
		select {
		case err := <-c.runErrs[id]:
			c.t.Fatalf("%s ended with %v, want it to run on", id, err)
		default:
		}

		return strings.Contains(c.nodes[id].Health().IsolationReason, reason)
	})
}

func (c *tcpCluster) wipeDataDir(id string) {
	c.t.Helper()

	// a last test write may come in between
	c.waitFor("the directory is gone", func() bool { return os.RemoveAll(c.configs[id].Dir) == nil })
}

// No node participates before all founders have met. An absent founder could not distinguish the
// original directories from later ones.
func TestFoundingNodesMeetFirst(t *testing.T) {
	c := newTCPCluster(t, "n1", "n2", "n3")
	c.start("n1", "n2")
	c.waitFor("n1 and n2 have met", func() bool {
		return len(loadIdentity(c.nodes["n1"]).Met) == 1 && len(loadIdentity(c.nodes["n2"]).Met) == 1
	})

	for _, id := range []string{"n1", "n2"} {
		if loadIdentity(c.nodes[id]).Admitted {
			t.Errorf("%s takes part before n3 has noted it", id)
		}
	}

	c.start("n3")
	c.publishInitialLists()
	c.waitFor("all directories are registered", func() bool {
		registrations := memberRecords(c.leader()).Registrations()
		for id, r := range c.nodes {
			if registrations[id].Incarnation != loadIdentity(r).Incarnation {
				return false
			}
		}

		return true
	})
}

// A wiped founder is detected by the cluster and by a single survivor, even before a leader has
// registered its directory.
func TestWipedFoundingNodeIsRefused(t *testing.T) {
	for _, test := range []struct {
		name          string
		checkInterval time.Duration
	}{{"registered", 50 * time.Millisecond}, {"only noted", time.Hour}} {
		t.Run(test.name, func(t *testing.T) {
			c := newTCPCluster(t, "n1", "n2", "n3")
			for id, cfg := range c.configs {
				cfg.MembershipCheckInterval = test.checkInterval
				c.configs[id] = cfg
			}

			c.start("n1", "n2", "n3")
			c.publishInitialLists()
			if test.checkInterval < time.Hour {
				c.waitFor("n3 is registered", func() bool { return isRegistered(c.nodes["n1"], "n3") })
			}

			c.stop("n3")
			c.wipeDataDir("n3")
			c.start("n3")
			c.waitForExit("n3", ExitWiped)
			c.start("n3") // a restart does not help
			c.waitForExit("n3", ExitWiped)

			c.stop("n2")
			c.wipeDataDir("n3") // a single survivor cannot stop it, but does not accept it either
			c.start("n3")
			c.waitForIsolation("n3", "n1 says")
			c.start("n2")
			c.waitForExit("n3", ExitWiped)
			c.appendBatch(1, consensustest.Revocation("a"))
		})
	}
}

// A wiped node has no vote and no leader while the nodes that know it are unreachable.
func TestWipedNodeAloneDoesNotParticipate(t *testing.T) {
	c := newTCPCluster(t, "n1", "n2")
	c.start("n1", "n2")
	c.publishInitialLists()
	c.stop("n1")
	c.stop("n2")
	c.wipeDataDir("n2")
	c.start("n2")
	c.waitFor("n2 stands for election", func() bool { return c.nodes["n2"].replica.Raft().State() == raft.Candidate })
	if id, _, _ := c.nodes["n2"].Leader(); id != "" {
		t.Errorf("a wiped node that is alone has leader %q, want none", id)
	}

	if loadIdentity(c.nodes["n2"]).Admitted {
		t.Error("a wiped node that is alone was admitted")
	}

	c.start("n1")
	c.waitForIsolation("n2", "n1 says") // one of two is no majority
}

// A joining node is registered before it participates, and is rejected after a wipe. A removed node
// stops, also after a restart.
func TestJoinedNodeWipedAndRemoved(t *testing.T) {
	c := newTCPCluster(t, "n1", "n2", "n3")
	c.start("n1", "n2", "n3")
	c.publishInitialLists()
	m := Member{ID: "n4", Address: freeports.Address()}
	c.configure(m, append([]Member{m}, c.configs["n1"].Members...))
	cfg := c.configs["n4"]
	cfg.Bootstrap = false
	c.configs["n4"] = cfg
	c.start("n4") // it waits, because it has not joined
	ctx := c.ctx
	c.waitFor("a token is made", func() bool {
		return c.leader().Cluster().AddJoinToken(ctx, trust.Digest{1}, c.leader().cfg.Now().Add(time.Hour)) == nil
	})

	request := JoiningMember{ID: m.ID, Address: m.Address}
	c.waitFor("n4 is let in", func() bool { return c.leader().Cluster().Join(ctx, trust.Digest{1}, request) == nil })
	c.waitFor("n4 is registered and caught up", func() bool { return c.nodes["n4"].HasCaughtUp() })
	got := memberRecords(c.leader()).Registrations()["n4"].Incarnation
	want := loadIdentity(c.nodes["n4"]).Incarnation
	if got != want {
		t.Errorf("n4 is registered with %x, want %x", got, want)
	}

	c.stop("n4")
	savedDir := c.configs["n4"].Dir + ".kept"
	if err := os.Rename(c.configs["n4"].Dir, savedDir); err != nil {
		t.Fatal(err)
	}

	c.start("n4")
	c.waitForExit("n4", ExitWiped)
	c.wipeDataDir("n4")
	if err := os.Rename(savedDir, c.configs["n4"].Dir); err != nil {
		t.Fatal(err)
	}

	c.start("n4") // it continues with its own data
	c.waitFor("n4 has a leader", func() bool {
		id, _, _ := c.nodes["n4"].Leader()
		return id != ""
	})

	c.waitFor("n4 is removed", func() bool {
		err := c.leader().Cluster().Remove(ctx, "n4", withForce)
		return err == nil || strings.HasPrefix(err.Error(), "unknown-member") // the previous response was lost
	})

	c.waitForExit("n4", ExitRemoved)
	c.start("n4")
	c.waitForExit("n4", ExitRemoved)
	c.appendBatch(1, consensustest.Revocation("a"))
}

// A copy of a data directory at another address stops, and the original continues.
func TestCopiedDirectoryStops(t *testing.T) {
	c := newTCPCluster(t, "n1", "n2", "n3")
	c.start("n1", "n2", "n3")
	c.publishInitialLists()
	c.stop("n3")
	copied := c.configs["n3"]
	copied.Dir += ".copy"
	if err := os.CopyFS(copied.Dir, os.DirFS(c.configs["n3"].Dir)); err != nil {
		t.Fatal(err)
	}

	if err := os.Chmod(copied.Dir, 0o700); err != nil {
		t.Fatal(err)
	}

	c.start("n3")
	m := Member{ID: "n3", Address: freeports.Address()}
	copied.BindAddr = m.Address
	copied.Members = []Member{copied.Members[0], copied.Members[1], m}
	r, err := Open(copied)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	err = r.Run(c.ctx)
	var stop *StopError
	if !errors.As(err, &stop) || stop.Code != ExitDuplicate {
		t.Errorf("the copy ended with %v, want exit code %d", err, ExitDuplicate)
	}

	c.waitFor("n3 has a leader", func() bool {
		id, _, _ := c.nodes["n3"].Leader()
		return id != ""
	})
}

// If a copy claims the original's address, as with one name for two machines, both stop.
func TestDuplicatesAtOneAddressStop(t *testing.T) {
	c := newTCPCluster(t, "n1", "n2", "n3")
	c.start("n1", "n2", "n3")
	c.publishInitialLists()
	c.stop("n3")
	copied := c.configs["n3"]
	copied.Dir += ".copy"
	if err := os.CopyFS(copied.Dir, os.DirFS(c.configs["n3"].Dir)); err != nil {
		t.Fatal(err)
	}

	if err := os.Chmod(copied.Dir, 0o700); err != nil {
		t.Fatal(err)
	}

	m := Member{ID: "n3", Address: freeports.Address()}
	copied.BindAddr = m.Address
	c.start("n3")
	r, err := Open(copied)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	err = r.Run(c.ctx)
	var stop *StopError
	if !errors.As(err, &stop) || stop.Code != ExitDuplicate {
		t.Errorf("the copy ended with %v, want exit code %d", err, ExitDuplicate)
	}

	c.waitForExit("n3", ExitDuplicate)
	_ = r.Close() // like the end of its process; until then its Raft may still dial the others
	c.appendBatch(1, consensustest.Revocation("a"))
	c.start("n3") // a single new process is accepted
	c.waitFor("n3 has a leader", func() bool {
		id, _, _ := c.nodes["n3"].Leader()
		return id != ""
	})
}

// The port opens before Raft starts. Calls must be rejected until then, because their handlers use
// Raft.
func TestNoCallsBeforeRaftRuns(t *testing.T) {
	c := newTCPCluster(t, "n1", "n2")
	c.start("n1", "n2")
	one := c.nodes["n1"]
	two := c.nodes["n2"]
	c.waitFor("both take part", func() bool { return one.network.IsParticipating() && two.network.IsParticipating() })
	c.stop("n1")
	starting := consensustest.Must(newRegistry(one.cfg))
	consensustest.Must(starting.network.Listen())
	_, err := two.network.Connect("n1", time.Minute)
	starting.Close()
	c.start("n1")
	if err == nil || !strings.Contains(err.Error(), "is still starting") {
		t.Errorf("Connect(a node that does not run Raft yet) = %v, want that it is still starting", err)
	}

	c.waitFor("calls are welcome", func() bool {
		conn, err := two.network.Connect("n1", time.Minute)
		if err == nil {
			conn.Close()
		}

		return err == nil
	})
}

// loadIdentity returns the identity on the node's disk.
func loadIdentity(r *Registry) datadir.Identity {
	return consensustest.Must(datadir.Load(r.cfg.FileSystem(), r.cfg.Dir, r.cfg.Identity())).Identity()
}

// A data directory is registered only if its node confirms it. Otherwise one member could lock out
// another.
func TestDirectoryIsConfirmedByItsNode(t *testing.T) {
	c := newTCPCluster(t, "n1", "n2", "n3")
	c.start("n1", "n2", "n3")
	c.publishInitialLists()
	leader := c.leader()
	liar := c.nodes["n1"]
	if liar == leader {
		liar = c.nodes["n2"]
	}

	for id, r := range c.nodes {
		if r == leader || r == liar {
			continue
		}

		wrong := members.RegisterDataDirRequest{ID: id, Incarnation: state.Incarnation{1}}
		_, err := forwardOnce(c.ctx, liar.replica.Endpoint(), leader.cfg.NodeID, wrong)
		if refusalCode(err) != trust.Contradiction {
			t.Errorf("the leader was told of another directory of %s: %v, want %s", id, err, trust.Contradiction)
		}

		err = retryWrite(c.ctx, func() error {
			return liar.write(c.ctx, members.RegisterDataDirRequest{ID: id, Incarnation: loadIdentity(r).Incarnation})
		})
		if err != nil {
			t.Errorf("the leader was told of the directory of %s: %v, want no error", id, err)
		}
	}
}

// A node with a later protocol, whose hello has other fields, gets a rejection that it can decode
// and log. The listener logs it too.
func TestNewerNodeIsRejected(t *testing.T) {
	const laterProtocol, answerRejected = 4, 2
	const echoedNonceIndex, listenerNonceIndex = 3, 4 // fields of the reply
	c := newTCPCluster(t, "n1", "n2")
	log := newLogRecorder()
	cfg := c.configs["n1"]
	cfg.Logger = slog.New(log)
	c.configs["n1"] = cfg
	c.start("n1")
	conn := consensustest.Must(net.Dial("tcp", cfg.BindAddr))
	defer conn.Close()

	conn.SetDeadline(time.Now().Add(time.Minute))

	nonce := [16]byte{7}
	hello := []any{
		laterProtocol, 2, cfg.ClusterID(), "n2", cfg.MemberAddress("n2"),
		state.Incarnation{9}, [16]byte{8}, true, false, nonce,
	}
	var reply [5]any
	err := cmp.Or(sendFrame(conn, hello), readFrame(conn, &reply))
	if err != nil || !bytes.Equal(reply[echoedNonceIndex].([]byte), nonce[:]) {
		t.Fatalf("reply to the later hello = %v, %v, want the nonce echoed", reply, err)
	}

	var got handshakeResult
	if err := cmp.Or(sendFrame(conn, reply[listenerNonceIndex:]), readFrame(conn, &got)); err != nil {
		t.Fatal(err)
	}

	want := (handshakeResult{
		Answer: answerRejected,
		Text:   `"n2" uses cluster protocol 4, but n1 uses 3: install the same version of hutong on all nodes`,
	})
	if got != want {
		t.Errorf("result = %+v, want %+v", got, want)
	}

	if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("Read() after the rejection = %v, want EOF", err)
	}

	n := log.count("a node was rejected")
	met := loadIdentity(c.nodes["n1"]).Met
	if n != 1 {
		t.Errorf("number of logged rejections = %d, want 1", n)
	}

	if len(met) != 0 {
		t.Errorf("the listener recorded the nodes %v, want none", met)
	}
}
