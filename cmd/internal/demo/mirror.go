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

// The demo's mirror stands in 浦东新区, a district of 上海.
const (
	mirrorName   = "pudong"
	mirrorRegion = "310115"
)

// mirrored starts a mirror, and shows that a revocation in another province counts there.
func (s *story) mirrored(ctx context.Context) error {
	s.heading("A mirror without a key")
	home := s.members[0]
	from := s.members[2]
	start := time.Now()
	if err := s.startMirror(ctx, home); err != nil {
		return fmt.Errorf("starting the mirror: %w", err)
	}

	s.add(Line{Step: phrase.New("the mirror has all data"), At: mirrorRegion, MS: ms(time.Since(start))})
	p, err := s.issue(from, authority.Claims{})
	if err != nil {
		return err
	}

	judge := func(step phrase.Text, expected expect) error {
		start := time.Now()
		line, err := s.poll(ctx, p, s.mirror.Client, Line{Step: step, At: mirrorRegion}, expected)
		line.MS = ms(time.Since(start))
		if err == nil {
			s.add(line)
		}

		return err
	}

	if err := judge(phrase.New("%s %s → mirror", from.short, from.title), expect{"valid", ""}); err != nil {
		return err
	}

	event := statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(p.handle),
		Status:    statuslog.StatusRevoked,
		Effective: now(),
	}
	if err := s.push(ctx, from, event); err != nil {
		return err
	}

	return judge(phrase.New("%s revokes → mirror", from.short), expect{"invalid", "credential-revoked"})
}

// startMirror admits a mirror to m, starts it and waits until it is ready. Its bundle has no key of
// the province.
func (w *world) startMirror(ctx context.Context, m *member) error {
	ports, err := freeports.Allocate(1)
	if err != nil {
		return err
	}

	who := access.Principal{Name: mirrorName, Region: mirrorRegion, Address: fmt.Sprint("http://127.0.0.1:", ports[0])}
	if _, err := m.PutMirror(who, m.own.protector); err != nil {
		return err
	}

	like := m.cluster.Nodes[slices.IndexFunc(m.cluster.Nodes, (*localnet.Node).IsRunning)]
	if err := m.PublishSettings(ctx, like); err != nil {
		return err
	}

	mirror := &localnet.Node{Binary: like.Binary, Env: m.own.env, Logger: slog.New(slog.DiscardHandler)}
	if err := m.Install(map[string]*localnet.Node{mirrorName: mirror}); err != nil {
		return err
	}

	mirror.Config.Mirror.ReportInterval = config.Duration(exchange)
	w.mirror = mirror
	if err := mirror.Start(); err != nil {
		return err
	}

	return localnet.Retry(ctx, "the mirror to be ready", localnet.Timeout, mirror.CheckReady, mirror)
}
