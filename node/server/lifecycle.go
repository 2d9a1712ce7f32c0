package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/base/sdnotify"
	"github.com/hutong-project/hutong/node/config"
)

// Run serves until ctx is done or a component fails, and then shuts down in the order and within
// the deadlines that stop.go defines. It returns nil after a clean shutdown.
func (s *Server) Run(ctx context.Context) error {
	// The components get their own context, so that they stop in order and their exit is not
	// mistaken for a failure.
	componentCtx, cancelComponents := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelComponents()

	var components []func() error
	for _, f := range s.features {
		if f.Run != nil {
			components = append(components, func() error { return f.Run(componentCtx) })
		}
	}

	for _, extra := range s.extraListeners {
		components = append(components, func() error { return extra.serve(s.apiServer, extra.Listener) })
	}

	exitErrCh := make(chan error, len(components))
	for _, run := range components {
		go func() { exitErrCh <- run() }()
	}

	watchdogCtx, stopWatchdog := context.WithCancel(ctx)
	defer stopWatchdog()

	watchdogDoneCh := make(chan struct{})
	go func() {
		s.notifier.NotifyServing(watchdogCtx, s.checkLiveness)
		close(watchdogDoneCh)
	}()

	s.Log.Info("serving", append([]any{"http", s.Addr()}, s.hooks.LogAttrs()...)...)

	var componentErr error
	runningCount := len(components)
	select {
	case <-ctx.Done():
	case componentErr = <-exitErrCh: // a healthy component never returns
		runningCount--
		if componentErr == nil {
			componentErr = errors.New("a component of the node stopped unexpectedly")
		}
	}

	stopWatchdog()
	drainPeriod := time.Duration(s.Config.API.Drain)
	s.notifier.NotifyStopping(drainPeriod + stopTimeout)
	if componentErr != nil {
		drainPeriod = 0
	} else if drainPeriod > 0 {
		s.apiServer.Drain()
	}

	drainDoneCh := time.After(drainPeriod)
	s.shutdownTimer.begin(drainPeriod)
	if s.hooks.StepDown != nil {
		err := s.shutdownTimer.runStep("transferring leadership", stepDownDeadline, func() error {
			s.hooks.StepDown()
			return nil
		})
		if err != nil {
			s.Log.Warn("stopping while still the leader", "error", err)
		}
	}

	if drainPeriod > 0 {
		select {
		case <-drainDoneCh:
		case componentErr = <-exitErrCh:
			runningCount--
		}
	}

	shutdownCtx, cancelShutdown := context.WithTimeout(
		context.WithoutCancel(ctx),
		s.shutdownTimer.timeUntil(requestsDeadline),
	)
	defer cancelShutdown()

	if err := s.apiServer.Shutdown(shutdownCtx); err != nil {
		s.Log.Warn("draining HTTP requests", "error", err)
	}

	cancelComponents()
	awaitComponents := func() error {
		return s.shutdownTimer.runStep("stopping the components", featuresDeadline, func() (errs error) {
			for range runningCount {
				errs = errors.Join(errs, <-exitErrCh)
			}

			<-watchdogDoneCh
			return errs
		})
	}

	if s.hooks.CloseAfterFeaturesExit {
		return errors.Join(componentErr, awaitComponents(), s.hooks.Close())
	}

	return errors.Join(componentErr, s.hooks.Close(), awaitComponents())
}

// Reconfigure applies the settings that can change at run time. It reports whether other settings
// changed and need a restart.
func (s *Server) Reconfigure(cfg *config.Config) (needsRestart bool) {
	s.auditLifecycleEvent("reload", cfg)
	normalisedCfg := *cfg
	normalisedCfg.SourceFile = s.Config.SourceFile
	normalisedCfg.Log = s.Config.Log
	normalisedCfg.Keys.PassphraseFile = s.Config.Keys.PassphraseFile
	normalisedCfg.Keys.Passphrase = s.Config.Keys.Passphrase
	return !reflect.DeepEqual(&normalisedCfg, s.localConfig)
}

// Serve calls open and serves until ctx is done. It notifies the service manager, if there is one.
// It passes configurations from configCh, which may be nil, to Reconfigure.
func Serve(ctx context.Context, log *slog.Logger, configCh <-chan *config.Config, open func() (*Server, error)) error {
	notifier, err := sdnotify.Connect(log.With("part", "notify"))
	if err != nil {
		return err
	}

	markStarted := notifier.NotifyStarting()
	s, err := open()
	markStarted()
	if err != nil {
		return err
	}

	s.notifier = notifier
	reloadCtx, stopReloading := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-reloadCtx.Done():
				return
			case newCfg := <-configCh:
				err := s.Config.SourceFile.Verifier.Check(
					newCfg.SourceFile.Path,
					s.Config.SignatureSubject(),
					newCfg.SourceFile.Text,
				)
				if err != nil { // a successful check also stores the serial
					log.Error("reloading the configuration: keeping the current one", "error", err)
					continue
				}

				needsRestart := s.Reconfigure(newCfg)
				log.Info("reloaded the configuration", "restartForTheRest", needsRestart)
			}
		}
	})

	err = s.Run(ctx)
	stopReloading()
	wg.Wait()
	return err
}

// checkLiveness is the watchdog's probe. It sends an HTTP request to the node and calls
// Hooks.ProbeLiveness, so it fails or hangs if they do. It ignores readiness: a restart fixes a
// hung node, but not a missing leader or a partition.
func (s *Server) checkLiveness(ctx context.Context) error {
	if err := s.probeHTTP(ctx); err != nil {
		return fmt.Errorf("probing this node: %w", err)
	}

	s.hooks.ProbeLiveness()
	return nil
}

func (s *Server) probeHTTP(ctx context.Context) error {
	if s.Config.API.TLCP != nil {
		return probePort(ctx, s.Addr())
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.Addr()+"/livez", nil)
	if err != nil {
		return err
	}

	transport := &http.Transport{DisableKeepAlives: true}
	if s.httpsReloader != nil { // the probe carries no data, and a restart would not fix a bad certificate
		req.URL.Scheme = "https"
		transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	}

	// A new connection also tests the listener. Any status counts, because api.allow may exclude
	// the node's own address.
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}

	return resp.Body.Close()
}
