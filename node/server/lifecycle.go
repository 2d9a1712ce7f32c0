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

// Run serves until ctx ends or a component fails, and then stops in the order and by the deadlines
// of stop.go. It returns nil after a clean shutdown.
func (s *Server) Run(ctx context.Context) error {
	// The components get their own context, so that they stop in order and their exit is not
	// mistaken for a failure.
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()

	var parts []func() error
	for _, f := range s.features {
		if f.Run != nil {
			parts = append(parts, func() error { return f.Run(work) })
		}
	}

	for _, side := range s.sides {
		parts = append(parts, func() error { return side.serve(s.api, side.Listener) })
	}

	ended := make(chan error, len(parts))
	for _, part := range parts {
		go func() { ended <- part() }()
	}

	watch, unwatch := context.WithCancel(ctx)
	defer unwatch()

	watching := make(chan struct{})
	go func() {
		s.service.NotifyServing(watch, s.alive)
		close(watching)
	}()

	s.Log.Info("serving", append([]any{"http", s.Addr()}, s.owner.Details()...)...)

	var failure error
	running := len(parts)
	select {
	case <-ctx.Done():
	case failure = <-ended: // a healthy component never returns
		running--
		if failure == nil {
			failure = errors.New("a component of the node stopped unexpectedly")
		}
	}

	unwatch()
	notice := time.Duration(s.Config.API.Drain)
	s.service.NotifyStopping(notice + stopWithin)
	if failure != nil {
		notice = 0
	} else if notice > 0 {
		s.api.Drain()
	}

	noticed := time.After(notice)
	s.stop.begin(notice)
	if s.owner.StepDown != nil {
		err := s.stop.await("transferring leadership", stepDownBy, func() error {
			s.owner.StepDown()
			return nil
		})
		if err != nil {
			s.Log.Warn("stopping as the leader", "error", err)
		}
	}

	if notice > 0 {
		select {
		case <-noticed:
		case failure = <-ended:
			running--
		}
	}

	drain, stop := context.WithTimeout(context.WithoutCancel(ctx), s.stop.left(requestsBy))
	defer stop()

	if err := s.api.Shutdown(drain); err != nil {
		s.Log.Warn("draining HTTP requests", "error", err)
	}

	cancel()
	await := func() error {
		return s.stop.await("stopping the components", featuresBy, func() (all error) {
			for range running {
				all = errors.Join(all, <-ended)
			}

			<-watching
			return all
		})
	}

	if s.owner.CloseLast {
		return errors.Join(failure, await(), s.owner.Close())
	}

	return errors.Join(failure, s.owner.Close(), await())
}

// Reconfigure applies the settings that can change at run time. It reports whether other settings
// changed and need a restart.
func (s *Server) Reconfigure(cfg *config.Config) (restart bool) {
	s.auditOwn("reload", cfg)
	same := *cfg
	same.Source = s.Config.Source
	same.Log = s.Config.Log
	same.Keys.PassphraseFile = s.Config.Keys.PassphraseFile
	same.Keys.Passphrase = s.Config.Keys.Passphrase
	return !reflect.DeepEqual(&same, s.own)
}

// Serve calls open and serves until ctx ends. It notifies the service manager, if there is one. It
// passes configurations from changes, which may be nil, to Reconfigure.
func Serve(ctx context.Context, log *slog.Logger, changes <-chan *config.Config, open func() (*Server, error)) error {
	service, err := sdnotify.Connect(log.With("part", "notify"))
	if err != nil {
		return err
	}

	opened := service.NotifyStarting()
	s, err := open()
	opened()
	if err != nil {
		return err
	}

	s.service = service
	following, stop := context.WithCancel(ctx)
	var group sync.WaitGroup
	group.Go(func() {
		for {
			select {
			case <-following.Done():
				return
			case changed := <-changes:
				err := s.Config.Source.Verifier.Check(changed.Source.Path, s.Config.SignatureSubject(), changed.Source.Text)
				if err != nil { // stores the serial
					log.Error("reloading the configuration: keeping the current one", "error", err)
					continue
				}

				restart := s.Reconfigure(changed)
				log.Info("reloaded the configuration", "restartForTheRest", restart)
			}
		}
	})

	err = s.Run(ctx)
	stop()
	group.Wait()
	return err
}

// alive is the watchdog's probe. It sends an HTTP request to the node and calls Owner.Probe, so it
// fails or hangs if they do. It ignores readiness: a restart fixes a hung node, but not a missing
// leader or a partition.
func (s *Server) alive(ctx context.Context) error {
	if err := s.probeHTTP(ctx); err != nil {
		return fmt.Errorf("probing this node: %w", err)
	}

	s.owner.Probe()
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
	if s.https != nil { // the probe carries no data, and a restart would not fix a bad certificate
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
