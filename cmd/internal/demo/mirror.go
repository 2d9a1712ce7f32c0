package demo

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The demo's mirror is in 浦东新区, a district of 上海.
const (
	mirrorName   = "pudong"
	mirrorRegion = "310115"
)

// playMirror starts a mirror, and shows that a revocation in another province takes effect on the
// mirror.
func (s *story) playMirror(ctx context.Context) error {
	s.printHeading("A mirror without a key")
	upstream := s.members[0]
	home := s.members[2]
	start := time.Now()
	if err := s.startMirror(ctx, upstream); err != nil {
		return fmt.Errorf("starting the mirror: %w", err)
	}

	s.addLine(
		StepLine{Step: phrase.New("the mirror has all data"), At: mirrorRegion, MS: milliseconds(time.Since(start))},
	)
	cred, err := s.issueCredential(home, authority.Claims{})
	if err != nil {
		return err
	}

	if err := s.listCode(ctx, cred); err != nil {
		return err
	}

	expectMirrorVerdict := func(step phrase.Text, expected outcome) error {
		start := time.Now()
		line, err := s.pollVerdict(ctx, cred, s.mirror.Client, StepLine{Step: step, At: mirrorRegion}, expected)
		line.MS = milliseconds(time.Since(start))
		if err == nil {
			s.addLine(line)
		}

		return err
	}

	mirrorStep := phrase.New("%s %s → mirror", home.displayName, home.credentialLabel)
	if err := expectMirrorVerdict(mirrorStep, outcome{"valid", ""}); err != nil {
		return err
	}

	event := statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(cred.handle),
		Status:    statuslog.StatusRevoked,
		Effective: now(),
	}
	if err := s.pushEventWithRetry(ctx, home, event); err != nil {
		return err
	}

	return expectMirrorVerdict(
		phrase.New("%s revokes → mirror", home.displayName),
		outcome{"invalid", "credential-revoked"},
	)
}

// startMirror admits a mirror to m, starts it and waits until it is ready. The mirror's bundle
// contains none of the province's keys.
func (f *demoFederation) startMirror(ctx context.Context, m *member) error {
	ports, err := freeports.Allocate(1)
	if err != nil {
		return err
	}

	principal := access.Principal{
		Name:    mirrorName,
		Region:  mirrorRegion,
		Address: fmt.Sprint("http://127.0.0.1:", ports[0]),
	}
	if _, err := m.PutMirror(principal, m.provinceKeys.protector); err != nil {
		return err
	}

	runningNode := m.cluster.Nodes[slices.IndexFunc(m.cluster.Nodes, (*localnet.Node).IsRunning)]
	if err := m.PublishSettings(ctx, runningNode); err != nil {
		return err
	}

	mirror := &localnet.Node{
		Binary: runningNode.Binary,
		Env:    m.provinceKeys.env,
		Logger: slog.New(slog.DiscardHandler),
	}
	if err := m.InstallBundles(map[string]*localnet.Node{mirrorName: mirror}); err != nil {
		return err
	}

	mirror.Config.Mirror.ReportInterval = config.Duration(exchangeInterval)
	f.mirror = mirror
	if err := mirror.Start(); err != nil {
		return err
	}

	return localnet.Retry(ctx, "the mirror to be ready", localnet.Timeout, mirror.CheckReady, mirror)
}
