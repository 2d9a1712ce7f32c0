#!/usr/bin/env bash
# Software: github.com/hashicorp/raft-autopilot v0.3.0, with github.com/hashicorp/raft v1.7.3.
# Behaviour: ServerHealth.StableSince is documented as the time when a server's health last changed, but it keeps the time when autopilot
#   first saw the server. A non-voter that has been unhealthy for longer than ServerStabilizationTime is therefore promoted as soon as it
#   is healthy, without a period of stability. A server that has just failed appears to have been down since autopilot started.
# Affects: programs that rely on ServerStabilizationTime to keep an unreliable server out of the quorum, or that show StableSince to
#   operators. A program can set the field itself in NotifyState.
# Needs: Go 1.25 or later. Works in a temporary directory and installs nothing. The servers use Raft's in-memory transport and a fake clock.
set -euo pipefail
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
cat >probe_test.go <<'GO'
package probe

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"
)

// application reports both servers as up to date, and server b as out of contact while isDown is set.
type application struct {
	leader *raft.Raft
	isDown atomic.Bool
}

func (*application) AutopilotConfig() *autopilot.Config {
	return &autopilot.Config{LastContactThreshold: time.Second, MaxTrailingLogs: 100, ServerStabilizationTime: 10 * time.Minute}
}

func (*application) KnownServers() map[raft.ServerID]*autopilot.Server {
	return map[raft.ServerID]*autopilot.Server{
		"a": {ID: "a", Address: "a", NodeStatus: autopilot.NodeAlive, IsLeader: true},
		"b": {ID: "b", Address: "b", NodeStatus: autopilot.NodeAlive},
	}
}

func (app *application) FetchServerStats(context.Context, map[raft.ServerID]*autopilot.Server) map[raft.ServerID]*autopilot.ServerStats {
	a := autopilot.ServerStats{LastTerm: app.leader.CurrentTerm(), LastIndex: app.leader.LastIndex()}
	b := a
	if app.isDown.Load() {
		b.LastContact = time.Hour
	}
	return map[raft.ServerID]*autopilot.ServerStats{"a": &a, "b": &b}
}

func (*application) NotifyState(*autopilot.State)         {}
func (*application) RemoveFailedServer(*autopilot.Server) {}

func TestProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		start := func(id string) (*raft.Raft, *raft.InmemTransport) {
			config := raft.DefaultConfig()
			config.LocalID = raft.ServerID(id)
			config.Logger = hclog.NewNullLogger()
			store := raft.NewInmemStore()
			_, transport := raft.NewInmemTransport(raft.ServerAddress(id))
			server, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
			check(err)
			t.Cleanup(func() {
				check(server.Shutdown().Error())
				time.Sleep(time.Minute) // lets Raft's pending calls time out
			})
			return server, transport
		}

		leader, transportA := start("a")
		_, transportB := start("b")
		transportA.Connect("b", transportB)
		transportB.Connect("a", transportA)
		check(leader.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}).Error())
		<-leader.LeaderCh()
		check(leader.AddNonvoter("b", "b", 0, 0).Error())

		app := &application{leader: leader}
		app.isDown.Store(true)
		pilot := autopilot.New(leader, app, autopilot.WithLogger(hclog.NewNullLogger()))
		startedAt := time.Now()
		pilot.Start(t.Context())
		defer func() { <-pilot.Stop() }()

		observe := func(isDown bool, duration time.Duration) {
			app.isDown.Store(isDown)
			time.Sleep(duration)
			b := pilot.GetState().Servers["b"]
			fmt.Printf("minute %.0f: healthy %v, stable since minute %.0f, %s\n",
				time.Since(startedAt).Minutes(), b.Health.Healthy, b.Health.StableSince.Sub(startedAt).Minutes(), b.State)
		}
		observe(true, 11*time.Minute)
		observe(false, time.Minute)
		observe(true, time.Minute)
	})
}
GO
export GOFLAGS=-mod=mod GOWORK=off
go mod init probe 2>/dev/null
go get github.com/hashicorp/raft-autopilot@v0.3.0 github.com/hashicorp/raft@v1.7.3 2>/dev/null
go test -count=1 -v . >output 2>&1 || { cat output; exit 2; }
grep '^minute' output | tee seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
minute 11: healthy false, stable since minute 0, non-voter
minute 12: healthy true, stable since minute 0, voter
minute 13: healthy false, stable since minute 0, voter
WANT
