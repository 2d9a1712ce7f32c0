//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/tools/doctor"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A faultyKeyServer stands between a node and its real key server.
type faultyKeyServer struct {
	*keyservertest.KeyServer
	fault atomic.Value // "wrong", "slow" or anything else
}

func (h *faultyKeyServer) listen(t *testing.T) (socket string) {
	l := trusttest.Must(net.Listen("unix", h.Socket+"2"))
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go h.relay(conn)
		}
	}()

	return l.Addr().String()
}

func (h *faultyKeyServer) relay(node net.Conn) {
	defer node.Close()

	keyServer, err := net.Dial("unix", h.Socket)
	if err != nil {
		return
	}

	go func() {
		io.Copy(keyServer, node)
		keyServer.Close()
	}()

	for answer, err := frame.Read(keyServer); err == nil; answer, err = frame.Read(keyServer) {
		if h.fault.Load() == "wrong" && len(answer.Data) > 0 {
			answer.Data[0] ^= 1
		}

		if h.fault.Load() != "slow" { // otherwise the key server has signed, but the node gives up first
			frame.Write(node, answer)
		}
	}
}

// startHeld starts a pair, moves the keys at home into key servers, and restarts those nodes
// without a passphrase. A key server has a real socket, so these tests run on the real clock.
func startHeld(t *testing.T, ctx context.Context, nodes int, tlcp bool) (*pair, map[*nodetest.Node]*faultyKeyServer) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	p := startPairWith(t, ctx, nodetest.ClusterPlan{NodeCount: nodes, TLCP: tlcp})
	server := keyservertest.Start(t)
	protector := nodetest.Protector
	protector.KeyServer = server.Client
	must(p.Close())
	must(keydir.Import(trusttest.Must(keydir.PlanImport(p.Clusters[0].Dir, "")), protector))
	keyServers := map[*nodetest.Node]*faultyKeyServer{}
	for _, n := range p.Clusters[0].Nodes {
		keyServers[n] = &faultyKeyServer{KeyServer: server.StartClone(t, keyclient.NodeRoles)}
		n.Config.Keys.PassphraseFile = ""
		n.Config.Keys.Server = keyServers[n].listen(t)
		log := trusttest.Must(os.Create(n.ConfigFile + ".log"))
		t.Cleanup(func() { log.Close() })
		n.Logger = slog.New(slog.NewTextHandler(log, nil))
		must(n.Configure())
	}

	must(p.Start())
	must(p.Await(ctx, "ready", time.Minute, (*nodetest.Node).CheckReady))
	return p, keyServers
}

func examine(ctx context.Context, n *nodetest.Node) *doctor.Report {
	return doctor.Examine(ctx, doctor.Options{
		NodeAddress:  n.URL(),
		ClientConfig: connect.Config{Dial: n.Host.Network.DialContext},
		Now:          trust.TimeOf(time.Now()),
	})
}

func awaitKeyServerWarning(t *testing.T, ctx context.Context, n *nodetest.Node, want bool) {
	t.Helper()
	err := nodetest.WaitUntil(ctx, "the status tells the key server's state", func() (bool, error) {
		s, err := n.Client.Node(ctx)
		return err == nil && slices.Contains(s.Warnings, operate.KeyServerWarning) == want, err
	})
	if err != nil {
		t.Fatal(err)
	}

	response := trusttest.Must(n.HTTP.Get("http://" + n.APIAddress() + "/metrics"))
	defer response.Body.Close()

	metric := strings.Contains(string(trusttest.Must(io.ReadAll(response.Body))), "\nhutong_key_server_failing 1")
	report := examine(ctx, n)
	found := slices.ContainsFunc(report.Findings, func(f doctor.Finding) bool { return f.Check == "key-server" })
	log := string(trusttest.Must(os.ReadFile(n.ConfigFile + ".log")))
	logged := strings.LastIndex(log, "server is not working") > strings.LastIndex(log, "server is working again")
	if metric != want || found != want || logged != want {
		t.Errorf("failing by the metric %v, the doctor %v, the log %v, want %v", metric, found, logged, want)
	}
}

func TestNodeOutlivesItsKeyServer(t *testing.T) {
	for _, fault := range []string{"wrong", "slow", "absent"} {
		t.Run(fault, func(t *testing.T) {
			ctx := t.Context()
			p, keyServers := startHeld(t, ctx, 1, false)
			ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
			defer cancel()

			h := keyServers[p.here]
			claims := p.police.Claims()
			operated := p.hospital.Claims()
			text := issue(t, p.police, claims)
			h.fault.Store(fault)
			if fault == "absent" {
				h.Stop()
			}

			awaitKeyServerWarning(t, ctx, p.here, true)
			wants(t, "without a key server", judge(t, ctx, p.here, verdict.Request{Credential: text}), verdict.Valid,
				"")
			trusttest.Must(p.here.Client.PushBatch(
				ctx,
				p.police.Token,
				p.police.NextBatch(trusttest.Event(claims.Handle, statuslog.StatusRevoked)),
			))
			becomes(t, ctx, p.here, text, verdict.Invalid, verdict.CredentialRevoked)
			push := func() error {
				events := []api.Event{{Handle: hex.EncodeToString(operated.Handle[:]), Status: "revoked"}}
				_, err := p.here.Client.PushEvents(ctx, p.hospital.Token, api.Events{
					Authority: p.hospital.Code,
					Events:    events,
				})
				return err
			}

			refused(t, ctx, p, []refusal{{"events", push, 503, "busy"}})
			response := trusttest.Must(p.HTTP.Post("http://"+p.here.APIAddress()+"/v1/verify/receipt", "text/plain",
				strings.NewReader(text)))
			response.Body.Close()
			if response.StatusCode != 503 {
				t.Errorf("a receipt: %s, want 503", response.Status)
			}

			h.Restart()
			h.fault.Store("")
			becomes(t, ctx, p.there, text, verdict.Invalid, verdict.CredentialRevoked)
			if err := push(); err != nil {
				t.Errorf("PushEvents() after the key server's return = %v", err)
			}

			awaitKeyServerWarning(t, ctx, p.here, false)
		})
	}
}

func TestLeaderWithoutKeyServerHandsOver(t *testing.T) {
	for _, tlcp := range []bool{false, true} {
		t.Run(fmt.Sprint("tlcp=", tlcp), func(t *testing.T) { testHandOver(t, tlcp) })
	}
}

// awaitHeads waits for two more heads of the local province.
func awaitHeads(t *testing.T, ctx context.Context, n *nodetest.Node) {
	t.Helper()
	seen := map[uint64]bool{}
	err := nodetest.WaitUntil(ctx, "more heads", func() (bool, error) {
		s, _, err := n.ProvinceState(ctx, home)
		if err == nil {
			seen[s.Sequence] = true
		}

		return len(seen) > 2, err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func testHandOver(t *testing.T, tlcp bool) {
	p, keyServers := startHeld(t, t.Context(), 3, tlcp)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	awaitHeads(t, ctx, p.here)
	leader := trusttest.Must(p.Clusters[0].WaitForLeader(ctx))
	claims := p.police.Claims()
	keyServers[leader].Stop()
	trusttest.Must(leader.Client.PushBatch(
		ctx,
		p.police.Token,
		p.police.NextBatch(trusttest.Event(claims.Handle, statuslog.StatusRevoked)),
	))
	becomes(t, ctx, p.there, issue(t, p.police, claims), verdict.Invalid, verdict.CredentialRevoked)
	awaitKeyServerWarning(t, ctx, leader, true)
}

func TestTLCPClusterKeepsItsLeaderWithoutAnyKeyServer(t *testing.T) {
	p, keyServers := startHeld(t, t.Context(), 3, true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	awaitHeads(t, ctx, p.here)
	leader := trusttest.Must(p.Clusters[0].WaitForLeader(ctx))
	claims := p.police.Claims()
	for _, h := range keyServers {
		h.Stop()
	}

	err := nodetest.WaitUntil(ctx, "the leader rules out both followers", func() (bool, error) {
		log, err := os.ReadFile(leader.ConfigFile + ".log")
		return bytes.Count(log, []byte("not handing over leadership")) >= 2, err
	})
	if err != nil {
		t.Fatal(err)
	}

	trusttest.Must(leader.Client.PushBatch(
		ctx,
		p.police.Token,
		p.police.NextBatch(trusttest.Event(claims.Handle, statuslog.StatusRevoked)),
	))
	becomes(t, ctx, leader, issue(t, p.police, claims), verdict.Invalid, verdict.CredentialRevoked)
}

func TestRestoreBelowAHighWaterMark(t *testing.T) {
	p, keyServers := startHeld(t, t.Context(), 1, false)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}

	var backup bytes.Buffer
	token := trusttest.Must(p.here.AddOperator("backup"))
	must(nodetest.WaitUntil(ctx, "a backup", func() (bool, error) {
		_, err := p.here.Client.Snapshot(ctx, token, &backup)
		return err == nil, nil
	}), p.there.Stop())

	awaitHeads(t, ctx, p.here) // that nobody receives
	must(p.here.Stop(), os.RemoveAll(p.here.DataDir()))
	trusttest.Must(node.Restore(
		trusttest.Must(config.Load(p.here.ConfigFile)),
		bytes.NewReader(backup.Bytes()),
		repair.RestoreOptions{},
		p.here.Logger,
	))
	must(p.there.Start(), p.here.Start(), nodetest.WaitUntil(ctx, "the doctor names the way out", func() (bool, error) {
		report := examine(ctx, p.here)
		return strings.Contains(fmt.Sprint(report.Findings), "keys repair"), nil
	}))

	trusttest.Must(keyServers[p.here].Server.ResetHighWaterMark("head/"+string(home), "restored"))
	awaitHeads(t, ctx, p.there)
}
