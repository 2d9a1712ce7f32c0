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
	ended map[string]chan error // under mu
}

func newTCPCluster(t *testing.T, ids ...string) *tcpCluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	w := &tcpCluster{
		t:            t,
		ctx:          ctx,
		world:        consensustest.NewWorld(),
		configs:      map[string]Config{},
		runningNodes: runningNodes{nodes: registriesByID{}},
		ended:        map[string]chan error{},
	}
	var members []Member
	for _, id := range ids {
		members = append(members, Member{ID: id, Address: freeports.Address()})
	}

	for _, m := range members {
		w.configure(m, members)
	}

	t.Cleanup(func() {
		for id := range w.configs {
			w.stop(id)
		}

		cancel()
	})

	return w
}

func (w *tcpCluster) configure(m Member, members []Member) {
	cfg := onDisk(w.t, w.world, filepath.Join(w.t.TempDir(), "node"))
	cfg.NodeID = m.ID
	cfg.BindAddr = m.Address
	cfg.Members = members
	cfg.OperatorKey = w.world.Provinces[own].OperatorKey()
	cfg.HeartbeatTimeout = 150 * time.Millisecond
	cfg.MembershipCheckInterval = 50 * time.Millisecond
	cfg.ClusterNonce = trust.Digest{5}
	w.configs[m.ID] = cfg
}

func (w *tcpCluster) start(ids ...string) {
	w.t.Helper()
	for _, id := range ids {
		var r *Registry
		var err error

		// The previous instance closes its files only after other nodes have stopped reading from it.
		w.until("the files are closed", func() bool {
			r, err = Open(w.configs[id])
			return err == nil || !strings.Contains(err.Error(), "lock held by current process")
		})
		if err != nil {
			w.t.Fatal(err)
		}

		ended := make(chan error, 1)
		go func() { ended <- r.Run(w.ctx) }()
		w.mu.Lock()
		w.nodes[id] = r
		w.ended[id] = ended
		w.mu.Unlock()
	}
}

func (w *tcpCluster) stop(id string) {
	w.t.Helper()
	r := w.take(id)
	if r == nil {
		return
	}

	if err := r.Close(); err != nil && !errors.Is(err, ErrClosed) {
		w.t.Errorf("Close(%s) = %v", id, err)
	}
}

func (w *tcpCluster) leader() *Registry {
	w.t.Helper()
	w.mu.Lock()
	nodes := maps.Clone(w.nodes)
	w.mu.Unlock()
	return nodes[leaderOf(w.t, w.ctx, nodes)]
}

func (w *tcpCluster) until(what string, done func() bool) {
	w.t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()

	for !done() {
		select {
		case <-tick.C:
		case <-w.ctx.Done():
			w.t.Fatalf("waiting for: %s", what)
		}
	}
}

// begin publishes the first lists.
func (w *tcpCluster) begin() {
	w.t.Helper()
	w.until("the national list is accepted", func() bool {
		return w.leader().AcceptNationalLists(w.ctx, w.world.RawNationalLists()) == nil
	})

	list := w.world.Provinces[own].NextList(nil).Raw
	w.until("the trust list is published", func() bool { return w.leader().PublishTrustList(w.ctx, list) == nil })
}

// append appends a batch.
func (w *tcpCluster) append(number uint64, event statuslog.Event) {
	w.t.Helper()
	batch := w.world.Provinces[own].SignBatch(number, event)
	err := insist(w.ctx, func() error {
		_, err := w.leader().AppendBatch(w.ctx, batch)
		return err
	})
	if err != nil {
		w.t.Errorf("AppendBatch(%d) = %v", number, err)
	}
}

// wantStop waits until a node has stopped itself, with a code.
func (w *tcpCluster) wantStop(id string, code int) {
	w.t.Helper()
	select {
	case err := <-w.ended[id]:
		var stop *StopError
		if !errors.As(err, &stop) || stop.Code != code {
			w.t.Errorf("%s ended with %v, want exit code %d", id, err, code)
		}
	case <-w.ctx.Done():
		w.t.Errorf("%s runs on, want it to stop with exit code %d", id, code)
	}

	w.stop(id)
}

// wantApart waits until a node stays apart for the given reason.
func (w *tcpCluster) wantApart(id, why string) {
	w.t.Helper()
	w.until(id+" stays apart", func() bool {
		select {
		case err := <-w.ended[id]:
			w.t.Fatalf("%s ended with %v, want it to run on", id, err)
		default:
		}

		return strings.Contains(w.nodes[id].Health().IsolationReason, why)
	})
}

func (w *tcpCluster) wipe(id string) {
	w.t.Helper()

	// a last test write may come in between
	w.until("the directory is gone", func() bool { return os.RemoveAll(w.configs[id].Dir) == nil })
}

// No node participates before all founders have met. An absent founder could not distinguish the
// original directories from later ones.
func TestFoundingNodesMeetFirst(t *testing.T) {
	w := newTCPCluster(t, "n1", "n2", "n3")
	w.start("n1", "n2")
	w.until("n1 and n2 have met", func() bool {
		return len(identity(w.nodes["n1"]).Met) == 1 && len(identity(w.nodes["n2"]).Met) == 1
	})

	for _, id := range []string{"n1", "n2"} {
		if identity(w.nodes[id]).Admitted {
			t.Errorf("%s takes part before n3 has noted it", id)
		}
	}

	w.start("n3")
	w.begin()
	w.until("all directories are registered", func() bool {
		held := records(w.leader()).Registrations()
		for id, r := range w.nodes {
			if held[id].Incarnation != identity(r).Incarnation {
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
		name string
		roll time.Duration
	}{{"registered", 50 * time.Millisecond}, {"only noted", time.Hour}} {
		t.Run(test.name, func(t *testing.T) {
			w := newTCPCluster(t, "n1", "n2", "n3")
			for id, cfg := range w.configs {
				cfg.MembershipCheckInterval = test.roll
				w.configs[id] = cfg
			}

			w.start("n1", "n2", "n3")
			w.begin()
			if test.roll < time.Hour {
				w.until("n3 is registered", func() bool { return registered(w.nodes["n1"], "n3") })
			}

			w.stop("n3")
			w.wipe("n3")
			w.start("n3")
			w.wantStop("n3", ExitWiped)
			w.start("n3") // a restart does not help
			w.wantStop("n3", ExitWiped)

			w.stop("n2")
			w.wipe("n3") // a single survivor cannot stop it, but does not accept it either
			w.start("n3")
			w.wantApart("n3", "n1 says")
			w.start("n2")
			w.wantStop("n3", ExitWiped)
			w.append(1, consensustest.Revocation("a"))
		})
	}
}

// A wiped node has no vote and no leader while the nodes that know it are unreachable.
func TestWipedNodeAloneDoesNotParticipate(t *testing.T) {
	w := newTCPCluster(t, "n1", "n2")
	w.start("n1", "n2")
	w.begin()
	w.stop("n1")
	w.stop("n2")
	w.wipe("n2")
	w.start("n2")
	w.until("n2 stands for election", func() bool { return w.nodes["n2"].replica.Raft().State() == raft.Candidate })
	if id, _, _ := w.nodes["n2"].Leader(); id != "" {
		t.Errorf("a wiped node that is alone has leader %q, want none", id)
	}

	if identity(w.nodes["n2"]).Admitted {
		t.Error("a wiped node that is alone was admitted")
	}

	w.start("n1")
	w.wantApart("n2", "n1 says") // one of two is no majority
}

// A joining node is registered before it participates, and is rejected after a wipe. A removed node
// stops, also after a restart.
func TestJoinedNodeWipedAndRemoved(t *testing.T) {
	w := newTCPCluster(t, "n1", "n2", "n3")
	w.start("n1", "n2", "n3")
	w.begin()
	m := Member{ID: "n4", Address: freeports.Address()}
	w.configure(m, append([]Member{m}, w.configs["n1"].Members...))
	cfg := w.configs["n4"]
	cfg.Bootstrap = false
	w.configs["n4"] = cfg
	w.start("n4") // it waits, because it has not joined
	ctx := w.ctx
	w.until("a token is made", func() bool {
		return w.leader().Cluster().AddJoinToken(ctx, trust.Digest{1}, w.leader().cfg.Now().Add(time.Hour)) == nil
	})

	joins := JoiningMember{ID: m.ID, Address: m.Address}
	w.until("n4 is let in", func() bool { return w.leader().Cluster().Join(ctx, trust.Digest{1}, joins) == nil })
	w.until("n4 is registered and caught up", func() bool { return w.nodes["n4"].HasCaughtUp() })
	got := records(w.leader()).Registrations()["n4"].Incarnation
	want := identity(w.nodes["n4"]).Incarnation
	if got != want {
		t.Errorf("n4 is registered with %x, want %x", got, want)
	}

	w.stop("n4")
	kept := w.configs["n4"].Dir + ".kept"
	if err := os.Rename(w.configs["n4"].Dir, kept); err != nil {
		t.Fatal(err)
	}

	w.start("n4")
	w.wantStop("n4", ExitWiped)
	w.wipe("n4")
	if err := os.Rename(kept, w.configs["n4"].Dir); err != nil {
		t.Fatal(err)
	}

	w.start("n4") // it continues with its own data
	w.until("n4 has a leader", func() bool {
		id, _, _ := w.nodes["n4"].Leader()
		return id != ""
	})

	w.until("n4 is removed", func() bool {
		err := w.leader().Cluster().Remove(ctx, "n4", true)
		return err == nil || strings.HasPrefix(err.Error(), "unknown-member") // the previous response was lost
	})

	w.wantStop("n4", ExitRemoved)
	w.start("n4")
	w.wantStop("n4", ExitRemoved)
	w.append(1, consensustest.Revocation("a"))
}

// A copy of a data directory at another address stops, and the original continues.
func TestCopiedDirectoryStops(t *testing.T) {
	w := newTCPCluster(t, "n1", "n2", "n3")
	w.start("n1", "n2", "n3")
	w.begin()
	w.stop("n3")
	copied := w.configs["n3"]
	copied.Dir += ".copy"
	if err := os.CopyFS(copied.Dir, os.DirFS(w.configs["n3"].Dir)); err != nil {
		t.Fatal(err)
	}

	if err := os.Chmod(copied.Dir, 0o700); err != nil {
		t.Fatal(err)
	}

	w.start("n3")
	m := Member{ID: "n3", Address: freeports.Address()}
	copied.BindAddr = m.Address
	copied.Members = []Member{copied.Members[0], copied.Members[1], m}
	r, err := Open(copied)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	err = r.Run(w.ctx)
	var stop *StopError
	if !errors.As(err, &stop) || stop.Code != ExitDuplicate {
		t.Errorf("the copy ended with %v, want exit code %d", err, ExitDuplicate)
	}

	w.until("n3 has a leader", func() bool {
		id, _, _ := w.nodes["n3"].Leader()
		return id != ""
	})
}

// If a copy claims the original's address, as with one name for two machines, both stop.
func TestDuplicatesAtOneAddressStop(t *testing.T) {
	w := newTCPCluster(t, "n1", "n2", "n3")
	w.start("n1", "n2", "n3")
	w.begin()
	w.stop("n3")
	copied := w.configs["n3"]
	copied.Dir += ".copy"
	if err := os.CopyFS(copied.Dir, os.DirFS(w.configs["n3"].Dir)); err != nil {
		t.Fatal(err)
	}

	if err := os.Chmod(copied.Dir, 0o700); err != nil {
		t.Fatal(err)
	}

	m := Member{ID: "n3", Address: freeports.Address()}
	copied.BindAddr = m.Address
	w.start("n3")
	r, err := Open(copied)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	err = r.Run(w.ctx)
	var stop *StopError
	if !errors.As(err, &stop) || stop.Code != ExitDuplicate {
		t.Errorf("the copy ended with %v, want exit code %d", err, ExitDuplicate)
	}

	w.wantStop("n3", ExitDuplicate)
	_ = r.Close() // like the end of its process; until then its Raft may still dial the others
	w.append(1, consensustest.Revocation("a"))
	w.start("n3") // a single new process is accepted
	w.until("n3 has a leader", func() bool {
		id, _, _ := w.nodes["n3"].Leader()
		return id != ""
	})
}

// The port opens before Raft starts. Calls must be rejected until then, because their handlers use
// Raft.
func TestNoCallsBeforeRaftRuns(t *testing.T) {
	w := newTCPCluster(t, "n1", "n2")
	w.start("n1", "n2")
	one := w.nodes["n1"]
	two := w.nodes["n2"]
	w.until("both take part", func() bool { return one.network.IsParticipating() && two.network.IsParticipating() })
	w.stop("n1")
	starting := consensustest.Must(newRegistry(one.cfg))
	consensustest.Must(starting.network.Listen())
	_, err := two.network.Connect("n1", time.Minute)
	starting.Close()
	w.start("n1")
	if err == nil || !strings.Contains(err.Error(), "is still starting") {
		t.Errorf("Connect(a node that does not run Raft yet) = %v, want that it is still starting", err)
	}

	w.until("calls are welcome", func() bool {
		conn, err := two.network.Connect("n1", time.Minute)
		if err == nil {
			conn.Close()
		}

		return err == nil
	})
}

// identity returns the identity on the node's disk.
func identity(r *Registry) datadir.Identity {
	return consensustest.Must(datadir.Load(r.cfg.FileSystem(), r.cfg.Dir, r.cfg.Identity())).Identity()
}

// A data directory is registered only if its node confirms it. Otherwise one member could lock out
// another.
func TestDirectoryIsConfirmedByItsNode(t *testing.T) {
	w := newTCPCluster(t, "n1", "n2", "n3")
	w.start("n1", "n2", "n3")
	w.begin()
	leader := w.leader()
	liar := w.nodes["n1"]
	if liar == leader {
		liar = w.nodes["n2"]
	}

	for id, r := range w.nodes {
		if r == leader || r == liar {
			continue
		}

		wrong := members.RegisterDataDirRequest{ID: id, Incarnation: state.Incarnation{1}}
		_, err := forwardOnce(w.ctx, liar.replica.Endpoint(), leader.cfg.NodeID, wrong)
		if codeOf(err) != trust.Contradiction {
			t.Errorf("the leader was told of another directory of %s: %v, want %s", id, err, trust.Contradiction)
		}

		err = insist(w.ctx, func() error {
			return liar.write(w.ctx, members.RegisterDataDirRequest{ID: id, Incarnation: identity(r).Incarnation})
		})
		if err != nil {
			t.Errorf("the leader was told of the directory of %s: %v, want no error", id, err)
		}
	}
}

// A node with a later protocol, whose hello has other fields, gets a rejection that it can decode
// and log. The listener logs it too.
func TestNewerNodeIsRejected(t *testing.T) {
	w := newTCPCluster(t, "n1", "n2")
	log := newMessages()
	cfg := w.configs["n1"]
	cfg.Logger = slog.New(log)
	w.configs["n1"] = cfg
	w.start("n1")
	conn := consensustest.Must(net.Dial("tcp", cfg.BindAddr))
	defer conn.Close()

	conn.SetDeadline(time.Now().Add(time.Minute))

	nonce := [16]byte{7}
	hello := []any{
		4, 2, cfg.ClusterID(), "n2", cfg.MemberAddress("n2"), state.Incarnation{9}, [16]byte{8}, true, false, nonce,
	}
	var reply [5]any
	err := cmp.Or(sendFrame(conn, hello), readFrame(conn, &reply))
	if err != nil || !bytes.Equal(reply[3].([]byte), nonce[:]) {
		t.Fatalf("reply to the later hello = %v, %v, want the nonce echoed", reply, err)
	}

	var got handshakeResult
	if err := cmp.Or(sendFrame(conn, reply[4:]), readFrame(conn, &got)); err != nil {
		t.Fatal(err)
	}

	want := (handshakeResult{
		Answer: 2,
		Text:   `"n2" uses cluster protocol 4, but n1 uses 3: install the same version of hutong on all nodes`,
	})
	if got != want {
		t.Errorf("result = %+v, want %+v", got, want)
	}

	if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("Read() after the rejection = %v, want EOF", err)
	}

	n := log.count("a node was rejected")
	met := identity(w.nodes["n1"]).Met
	if n != 1 {
		t.Errorf("number of logged rejections = %d, want 1", n)
	}

	if len(met) != 0 {
		t.Errorf("the listener recorded the nodes %v, want none", met)
	}
}
