package mirror

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server/feature"
)

// caughtUpFile exists in the data directory once the mirror has completed its first catch-up. A
// mirror that restarts with this file is ready at once, even without an upstream. Without the file
// it could not tell complete data from a first catch-up that was interrupted, and would be ready
// with only some of the provinces.
const caughtUpFile = "caught-up"

const (
	// progressLogInterval is the time between log messages about the first catch-up.
	progressLogInterval = 5 * time.Second
	// failedProvinceTimeout is how long the first catch-up waits for provinces that have failed.
	// One province must not keep the others out of service.
	failedProvinceTimeout = 30 * time.Second
)

func (m *Mirror) followerFeature() feature.Feature {
	f := feature.Step("setting up mirror.upstreams", m.openFollower)
	f.Run = func(ctx context.Context) error {
		loops := []func(context.Context) error{m.follower.Run, m.watchCatchUp, m.watchClock}
		for _, dir := range m.upstreamDirs {
			loops = append(loops, func(ctx context.Context) error { return dir.RunCleanup(ctx, m.server.Log) })
		}

		return feature.RunAll(ctx, loops...)
	}

	return f
}

func (m *Mirror) openFollower() error {
	sources, err := m.openUpstreams()
	if err != nil {
		return err
	}

	m.clockWatch = newClockWatch(m.server.Clock, m.registry.View, func() files.Status { return m.follower.Status() })
	m.follower, err = files.NewFollower(files.FollowerConfig{
		Sources:              sources,
		Registry:             observedRegistry{m.registry, m.clockWatch, m.followClusterVersion},
		PinnedNationalDigest: m.cfg.NationalPinDigest(),
		Clock:                m.server.Clock,
		Logger:               m.server.Log.With("part", "follower"),
	})
	return err
}

func (m *Mirror) openUpstreams() (sources []files.Source, err error) {
	for _, upstream := range m.cfg.Mirror.Upstreams {
		if !config.IsHTTPUpstream(upstream) {
			dir := files.NewDirectory(upstream)
			sources = append(sources, dir)
			m.upstreamDirs = append(m.upstreamDirs, dir)
			continue
		}

		client, err := m.newHTTPClient(upstream)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", upstream, err)
		}

		token, err := m.readToken(m.cfg.Mirror.TokenFileFor(upstream))
		if err != nil {
			return nil, err
		}

		sources = append(sources, files.NewHTTPSource(upstream, client, token))
	}

	return sources, nil
}

// readToken returns the access token stored in a file, or "" if no file is given.
func (m *Mirror) readToken(file string) (string, error) {
	if file == "" {
		return "", nil
	}

	token, err := keyfile.LoadSecret(file, m.server.Protector)
	return strings.TrimSpace(string(token)), err
}

// newHTTPClient returns a client for an address, with the CA of the upstreams and the TLCP pair of
// the mirror.
func (m *Mirror) newHTTPClient(address string) (*http.Client, error) {
	connectCfg := connect.Config{
		CAFile:          m.cfg.Mirror.CAFile,
		CertificateFile: m.cfg.Mirror.TLCPCertificateFile,
		FileVerifier:    m.cfg.SourceFile.Verifier,
		Protector:       func() (keyfile.Protector, error) { return m.server.Protector, nil },
	}
	if network := m.server.Network; network != nil {
		connectCfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
			return network.Dial(ctx, address)
		}
	}

	transport, err := connect.NewTransport(address, connectCfg)
	if err != nil {
		return nil, err
	}

	client := &http.Client{Transport: transport}
	m.httpClients = append(m.httpClients, client)
	return client, nil
}

// loadCaughtUpMarker checks for caughtUpFile. It removes the file if it has outlived the registry.
func (m *Mirror) loadCaughtUpMarker() error {
	markerPath := filepath.Join(m.cfg.DataDir, caughtUpFile)
	_, err := os.Stat(markerPath)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case m.registry.View().National == nil:
		return os.Remove(markerPath)
	}

	m.caughtUp.Store(true)
	return nil
}

func (m *Mirror) markCaughtUp() error {
	if m.caughtUp.Swap(true) {
		return nil
	}

	return atomicfile.Replace(filepath.Join(m.cfg.DataDir, caughtUpFile), nil, func(string) error { return nil })
}

// watchCatchUp waits for the first catch-up and reports its progress. It returns nil when ctx is
// done.
func (m *Mirror) watchCatchUp(ctx context.Context) error {
	log := m.server.Log
	lastLoggedAt := time.Now()
	lastBusyAt := time.Now()
	for !m.caughtUp.Load() && delay.Sleep(ctx, 20*time.Millisecond) == nil {
		status := m.follower.Status()
		if !status.IsInitialLoadDone || len(status.Progress) > 0 {
			lastBusyAt = time.Now()
		}

		if !m.registry.View().LatestCommandTime.IsZero() &&
			(!status.SyncedAt.IsZero() || time.Since(lastBusyAt) > failedProvinceTimeout) {
			if err := m.markCaughtUp(); err != nil {
				log.Warn("cannot mark the folder as complete; after a restart the mirror will need an upstream to become ready",
					"error", err)
			}

			log.Info("the mirror has fetched its initial data and now gives verdicts", "upstream", status.BestSource)
		} else if time.Since(lastLoggedAt) >= progressLogInterval {
			lastLoggedAt = time.Now()
			logProgress(log, status)
		}
	}

	<-ctx.Done()
	return nil
}

// watchClock logs when the clock comes into doubt and when it recovers. It returns nil when ctx is
// done.
func (m *Mirror) watchClock(ctx context.Context) error {
	for prevReason := ""; delay.Sleep(ctx, time.Second) == nil; {
		reason := m.ClockDoubtReason()
		if reason != "" && prevReason == "" {
			m.server.Log.Error("the clock is in doubt, so verdicts are indeterminate", "error", reason)
		} else if reason == "" && prevReason != "" {
			m.server.Log.Info("the clock is no longer in doubt")
		}

		prevReason = reason
	}

	return nil
}

func logProgress(log *slog.Logger, status files.Status) {
	var fetchedLeaves, totalLeaves uint64
	for _, p := range status.Progress {
		fetchedLeaves += p.FetchedLeaves
		totalLeaves += p.TotalLeaves
	}

	log.Info("the mirror is fetching its initial data and is not ready",
		"upstream", status.BestSource, "leaves", fetchedLeaves, "of", totalLeaves, "error", status.Error)
}
