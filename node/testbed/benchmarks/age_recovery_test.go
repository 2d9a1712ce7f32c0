//go:build release

package benchmarks

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// backUpAndRestore saves a backup and restores the node from it. The node is measured while it
// writes the backup.
func (p *agedProvince) backUpAndRestore(b *testing.B, m *ageMeters) {
	p.removeMirror(b) // only one copy of the log is on disk at a time
	lastCode, _ := p.revokeNewCode(b, p.province.Authorities[0])

	backupFile := filepath.Join(b.TempDir(), "state.backup")
	stopMeter := m.node.start(p.node)
	p.runCommand(b, &m.backupCommand, "backup", "save", backupFile, "--node", p.node.URL())
	stopMeter()

	// The node has signed heads since the backup began, hence --force.
	stopNode(b, p.node)
	p.runCommand(b, &m.restoreCommand,
		"backup", "restore", backupFile, "--config", p.node.ConfigFile, "--no-other-province", "--force")
	removeAll(b, backupFile)
	removeAll(b, p.node.DataDir()+datadir.BeforeRestoreSuffix)
	p.isRestored = true

	startNode(b, p.node)
	pollGently(b, p.node, "to be ready", p.node.CheckReady)
	assertVerdict(b, p.node, lastCode, expectRevoked)
	pollGently(b, p.node, "to accept the acknowledgement of the loss", p.acknowledgeLoss)
}

// acknowledgeLoss lets the licences of authorities without an interval pass again after a restore.
func (p *agedProvince) acknowledgeLoss(ctx context.Context) error {
	report, err := p.node.Client.LossReport(ctx, p.operatorToken)
	if err != nil {
		return err
	}

	_, err = p.node.Client.AcknowledgeLoss(ctx, p.operatorToken, report.Finished)
	return err
}

// runCommand runs hutong as the operator, and records its times.
func (p *agedProvince) runCommand(b *testing.B, m *meter, args ...string) {
	cmd := exec.CommandContext(b.Context(), hutongBinary(b), args...)
	cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+p.operatorToken, "HUTONG_LANG=en")
	startedAt := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%v: %v\n%s", cmd, err, out)
	}

	m.wallTimes = append(m.wallTimes, time.Since(startedAt))
	m.cpuTimes = append(m.cpuTimes, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
}

// addNode fills a new member without a vote from a snapshot, checks it, and removes it.
func (p *agedProvince) addNode(b *testing.B, m *ageMeters) {
	// Before a restore, Raft would send its log from the first entry, and the Raft log does not
	// contain the events that agedLog.fill wrote.
	if !p.isRestored {
		p.backUpAndRestore(b, new(ageMeters))
	}

	p.removeMirror(b)
	n := p.configureMember(b)
	token := trusttest.Must(p.node.Client.NewJoinToken(b.Context(), p.operatorToken, time.Hour))
	request := api.Join{ID: n.Name, Address: n.Config.LocalMember().Address, ReadOnly: true}
	if _, err := p.node.Client.Join(b.Context(), token.Token, request); err != nil {
		b.Fatal(err)
	}

	stopNodeMeter := m.node.start(p.node)
	startNode(b, n)
	b.Cleanup(func() { stopNode(b, n) })
	stopNewNodeMeter := m.newNode.start(n)
	p.waitForCopy(b, n)
	stopNewNodeMeter()
	stopNodeMeter()
	p.log.assertSamples(b, n, shortOr(20, agedSampleCount), p.operatorToken)

	stopNode(b, n)
	removeAll(b, n.DataDir())
	removal := api.MemberChange{ID: n.Name, Force: true, LoseRecords: true}
	if err := p.node.Client.ChangeMember(b.Context(), p.operatorToken, "remove", removal); err != nil {
		b.Fatal(err)
	}
}

// configureMember writes the files of a second node. The node gets a new ID, because the ID of a
// removed member cannot be reused.
func (p *agedProvince) configureMember(b *testing.B) *localnet.Node {
	ports := trusttest.Must(p.AllocatePorts(3))
	member := config.Member{
		ID:      fmt.Sprint("node-", time.Now().UnixMilli()),
		Address: fmt.Sprint("127.0.0.1:", ports[0]),
	}

	cfg := p.node.Config
	cfg.Node = member.ID
	cfg.Dir = b.TempDir()
	cfg.Cluster.Bootstrap = false
	cfg.Cluster.Members = append(slices.Clone(cfg.Cluster.Members), member)
	cfg.API.Listen = fmt.Sprint("127.0.0.1:", ports[1])
	cfg.Federation.Listen = fmt.Sprint("127.0.0.1:", ports[2])
	cfg.Federation.IdentityFile = filepath.Join(cfg.Dir, config.PeerKeyFile)
	trusttest.Must(keyfile.CreatePeerKey(cfg.Federation.IdentityFile, cfg.Node, nodetest.Protector))

	n := &localnet.Node{
		Name:       member.ID,
		ConfigFile: filepath.Join(cfg.Dir, config.NodeFile),
		Config:     cfg,
		Settings:   p.node.Settings,
		Binary:     hutongBinary(b),
	}
	p.limitResources(n, agedNodeMemory)
	if err := n.WriteConfig(); err != nil {
		b.Fatal(err)
	}

	return n
}
