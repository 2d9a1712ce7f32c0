//go:build release && linux

package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The writers revoke the licences of their authorities in order, starting with serial number 1.
const (
	tableRowCount = 2000
	neverRevoked  = 0 // a serial number
)

// Zhejiang's pilot moves into Shanghai's federation while an officer and a connector keep revoking.
// Its node is killed, and so is the installation at each step. The province then grows, and loses
// its first node. No revoked licence is ever valid in either province.
func TestMoveUnderLoad(t *testing.T) {
	tier.RequireTool(t, "openssl")
	tier.RequireTool(t, "strace")
	program := buildCandidate(t)
	shanghai := startLivePilot(t, program, "310000")
	zhejiang := startLivePilot(t, program, "330000")
	authorities := zhejiang.pki.Authorities
	waitForBoth := func(licence verdict.Request, want verdict.Result) {
		t.Helper()
		zhejiang.waitForResult(licence, want)
		shanghai.waitForResult(licence, want)
	}

	zhejiang.listNeverRevoked()
	writers := []*revoker{zhejiang.startOfficer(), zhejiang.startConnector()}
	var revokedLicences []verdict.Request
	for i, authority := range authorities {
		revokedLicences = append(revokedLicences, zhejiang.licence(authority, 1))
		zhejiang.waitForResult(revokedLicences[i], verdict.Invalid)
		zhejiang.waitForResult(zhejiang.licence(authority, neverRevoked), verdict.Valid)
	}

	shanghai.watchNeverValid(revokedLicences)
	zhejiang.watchNeverValid(revokedLicences)
	zhejiang.prepareMove(shanghai)
	zhejiang.waitForMoreWrites(writers)
	endProcess(zhejiang.nodes[1], syscall.SIGKILL)
	zhejiang.killInstallAtEachStep()
	zhejiang.run("node install node-1.tar" + nodeFlags(1))
	zhejiang.startNode(1)
	zhejiang.publish()
	zhejiang.waitForMoreWrites(writers)
	for i, authority := range authorities {
		waitForBoth(zhejiang.licence(authority, neverRevoked), verdict.Valid)
		writers[i].stop()
		t.Logf("%s has revoked %d licences", authority.Code, writers[i].count.Load())
		for serial := range int(writers[i].count.Load()) {
			waitForBoth(zhejiang.licence(authority, serial+1), verdict.Invalid)
		}
	}

	zhejiang.growToThreeNodes()
	zhejiang.watchNeverValid(revokedLicences) // now at the new nodes too
	endProcess(zhejiang.nodes[1], syscall.SIGKILL)

	const serial = tableRowCount + 1
	revoke := zhejiang.newOfficerRevocation()
	zhejiang.waitUntil("the officer has revoked", func() bool { return revoke(serial) == nil })
	waitForBoth(zhejiang.licence(zhejiang.bureau, serial), verdict.Invalid)
	waitForBoth(zhejiang.licence(zhejiang.bureau, neverRevoked), verdict.Valid)
	waitForBoth(revokedLicences[0], verdict.Invalid)
}

// repeatInBackground calls f at intervals until stop is called or the test ends.
func (p *livePilot) repeatInBackground(f func()) (stop func()) {
	ctx, cancel := context.WithCancel(p.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ticks := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-ticks {
			f()
		}
	})

	stop = func() {
		cancel()
		wg.Wait()
	}
	p.Cleanup(stop)
	return stop
}

func (p *livePilot) watchNeverValid(licences []verdict.Request) {
	clerk, _ := p.openProfile("profiles/clerk.profile")
	countByResult := map[verdict.Result]int{}
	p.Cleanup(func() {
		p.Logf("verdicts on revoked licences in %s: %v", p.pki.Province, countByResult)
		if countByResult[verdict.Valid] > 0 || countByResult[verdict.Invalid] == 0 {
			p.Error("want no valid verdict, and at least one invalid verdict")
		}
	})

	p.repeatInBackground(func() {
		for _, licence := range licences {
			if v, err := clerk.Verify(p.Context(), licence); err == nil {
				countByResult[v.Result]++
			}
		}
	})
}

// A revoker revokes one licence after the other, and retries each until it is acknowledged.
type revoker struct {
	count atomic.Int64
	stop  func()
}

func (p *livePilot) startRevoker(revoke func(serial int) error) *revoker {
	r := new(revoker)
	r.stop = p.repeatInBackground(func() {
		if serial := int(r.count.Load()) + 1; serial < tableRowCount && revoke(serial) == nil {
			r.count.Add(1)
		}
	})

	return r
}

func (p *livePilot) waitForMoreWrites(writers []*revoker) {
	for _, w := range writers {
		target := w.count.Load() + 5
		p.waitUntil("a writer has made progress", func() bool { return w.count.Load() >= target })
	}
}

func (p *livePilot) newOfficerRevocation() func(serial int) error {
	officer, token := p.openOfficer()
	return func(serial int) error {
		_, err := officer.PushEventsOnce(p.Context(), token, fmt.Sprintf("revocation-%09d", serial), api.Events{
			Authority: p.bureau.Code,
			Events:    []api.Event{{Identifier: p.identifier(p.bureau, serial), Status: "revoked"}},
		})
		return err
	}
}

// listNeverRevoked has the officer list the bureau's licence that stays valid.
func (p *livePilot) listNeverRevoked() {
	officer := &livePilot{TB: p.TB, program: p.program, dir: p.TempDir()}
	officer.writeFile("licence.ofd", p.licence(p.bureau, neverRevoked).Credential)
	officer.run("use " + filepath.Join(p.dir, "profiles", p.bureau.Code+"-officer.profile"))
	officer.run("issuer affirm licence.ofd --expires never")
}

func (p *livePilot) startOfficer() *revoker { return p.startRevoker(p.newOfficerRevocation()) }

// startConnector connects the police's table in PostgreSQL, and starts to revoke its rows.
func (p *livePilot) startConnector() *revoker {
	database := servers.StartForTest(p, servers.StartPostgreSQL)
	statements := "CREATE TABLE licences (id int, identifier text, status text, changed timestamptz);"
	for serial := range tableRowCount {
		statements += fmt.Sprintf("INSERT INTO licences VALUES (%d, '%s', 'valid', now() - INTERVAL '30' DAY);",
			serial, p.identifier(p.police, serial))
	}

	trusttest.Must(0, database.Exec(p.Context(), statements))
	authority := &livePilot{TB: p.TB, program: p.program, dir: p.TempDir()}
	authority.writeFile("database.url", database.Address)
	authority.writeFile("licences.sql", "SELECT identifier, status, changed FROM licences")
	authority.run("use " + filepath.Join(p.dir, "profiles", p.police.Code+".profile"))
	authority.startProcess(fmt.Sprint("issuer sync database.url licences.sql --limit ", tableRowCount))
	return p.startRevoker(func(serial int) error {
		const update = "UPDATE licences SET status = 'revoked', changed = now() WHERE id = "
		return database.Exec(p.Context(), fmt.Sprint(update, serial))
	})
}

// killInstallAtEachStep lets strace kill `node install` just before a system call on a path. Each
// run starts from what the previous one has left.
func (p *livePilot) killInstallAtEachStep() {
	dir := filepath.Join(p.dir, "../node-1")
	for _, step := range []struct{ name, call, path string }{
		{"staging", "open", "node.yaml"},
		{"copying", "mkdir", dir + "/data.moving/state"},
		{"replaying", "flock", dir + "/data.moving/raft/log.db"},
		{"changing the pin", "rename", dir + "/data.moving/identity.json"},
		{"first rename", "rename", dir + "/data.before-move"},
		{"second rename", "rename", dir + "/data.moving"},
		{"undoing the first rename", "rename", dir + "/data.before-move"},
		{"before the first file", "rename", dir + "/" + config.IncompleteFile},
		{"between files", "rename", "national.json"},
		{"before the manifest", "rename", "manifest.json"},
		{"after the manifest", "unlink", dir + "/" + config.IncompleteFile},
	} {
		cmd := p.newCommand(fmt.Sprintf("strace -f -o /dev/null -P %s -e inject=/^%s:signal=KILL %s node install node-1.tar%s",
			step.path, step.call, p.program, nodeFlags(1)))
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			p.Fatalf("the installation was not killed at the step %q: %v\n%s", step.name, err, out)
		}
	}
}

func (p *livePilot) growToThreeNodes() {
	for n := 2; n <= 3; n++ {
		p.run(fmt.Sprintf("province node add 127.0.0.%d", n))
		p.run(fmt.Sprintf("node install node-%d.tar%s", n, nodeFlags(n)))
		p.startNode(n)
	}

	operator, token := p.openProfile(profile.FileName)
	p.waitUntil("three nodes vote", func() bool {
		members, _ := operator.Members(p.Context(), token)
		return len(members) == 3 && !slices.ContainsFunc(members, func(m api.ClusterNode) bool { return !m.Voter })
	})

	p.publish()
}

// BenchmarkMove measures how long the counters of a pilot with a million events are closed, from
// the stopped node to a valid verdict: for the restore of a backup, and for a move. It reports the
// medians, and the peak memory of `node install` and of the moved node.
//
//	go test -tags release ./cmd/hutong -run '^$' -bench Move -benchtime 3x
func BenchmarkMove(b *testing.B) {
	tier.RequireTool(b, "openssl")
	program := buildCandidate(b)
	samplesByUnit := map[string][]float64{}
	record := func(unit string, value float64) { samplesByUnit[unit] = append(samplesByUnit[unit], value) }
	for b.Loop() {
		shanghai := startLivePilot(b, program, "310000")
		pilot := startLivePilot(b, program, "330000")
		pilot.listNeverRevoked()
		pilot.revokeAMillion()
		pilot.run("backup save ../pilot.backup")
		pilot.prepareMove(shanghai)
		endProcess(pilot.nodes[1], syscall.SIGTERM)

		// The restore goes into a copy of the node's directory, so that the move meets a full Raft log.
		const restoredNode = 9
		trusttest.Must(0, pilot.newCommand(fmt.Sprint("cp -a ../node-1 ../node-", restoredNode)).Run())
		syscall.Sync()
		licence := pilot.licence(pilot.bureau, neverRevoked)
		startedAt := time.Now()
		pilot.run("backup restore ../pilot.backup --force --no-other-province" + nodeFlags(restoredNode))
		pilot.startNode(restoredNode)
		pilot.waitUntil("the loss is acknowledged", func() bool {
			return pilot.newCommand(program+" status loss --acknowledge").Run() == nil
		})
		pilot.waitForResult(licence, verdict.Valid)
		restoreSeconds := time.Since(startedAt).Seconds()
		endProcess(pilot.nodes[restoredNode], syscall.SIGTERM)

		startedAt = time.Now()
		install := pilot.startProcess("node install node-1.tar" + nodeFlags(1))
		if err := install.Wait(); err != nil {
			b.Fatal(err)
		}

		pilot.startNode(1)
		pilot.publish()
		pilot.waitForResult(licence, verdict.Valid)
		moveSeconds := time.Since(startedAt).Seconds()
		shanghai.waitForResult(pilot.licence(pilot.bureau, 1_000_000), verdict.Invalid)
		endProcess(pilot.nodes[1], syscall.SIGTERM)
		endProcess(shanghai.nodes[1], syscall.SIGTERM)

		record("restore-s", restoreSeconds)
		record("move-s", moveSeconds)
		record("ratio", moveSeconds/restoreSeconds)
		record("install-MiB", peakMiB(install))
		record("node-MiB", peakMiB(pilot.nodes[1]))
	}

	for unit, samples := range samplesByUnit {
		slices.Sort(samples)
		b.ReportMetric(samples[len(samples)/2], unit)
	}
}

func (p *livePilot) revokeAMillion() {
	const batchCount, batchSize = 1000, 1000

	officer, token := p.openOfficer()
	for batch := range batchCount {
		events := api.Events{Authority: p.bureau.Code}
		for i := range batchSize {
			identifier := p.identifier(p.bureau, 1+batch*batchSize+i)
			events.Events = append(events.Events, api.Event{Identifier: identifier, Status: "revoked"})
		}

		trusttest.Must(client.RetryWhileBusy(p.Context(), func() (api.Receipt, error) {
			return officer.PushEvents(p.Context(), token, events)
		}))
	}
}

func peakMiB(endedProcess *exec.Cmd) float64 {
	return float64(endedProcess.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1024
}
