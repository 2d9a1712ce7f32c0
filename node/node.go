// Package node assembles a node from one configuration: the cluster's registry (consensus), the exchange with other provinces
// (federation) and the HTTP interface.
//
// features.go lists its parts. Open opens them in order and closes them if one fails. Run serves until its context ends or a component
// fails. It stops HTTP first, so that no new requests arrive. It then stops the federation, which writes to the registry. The registry
// stops last: it transfers leadership and closes its stores.
package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"reflect"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/channel/apitls"
	"github.com/hutong-project/hutong/node/channel/tlcpnodes"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/feature"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/node/ops/auditlog"
	"github.com/hutong-project/hutong/node/ops/expiry"
	"github.com/hutong-project/hutong/node/ops/sdnotify"
	"github.com/hutong-project/hutong/node/status/knownkeys"
	"github.com/hutong-project/hutong/node/status/statuslists"
	"github.com/hutong-project/hutong/node/status/subjectkeys"
	"github.com/hutong-project/hutong/trust"
)

// drainWithin bounds the wait for running requests at shutdown. stopWithin is the time requested from the service manager; it also
// covers transferring leadership and closing the stores.
const (
	drainWithin = 5 * time.Second
	stopWithin  = 40 * time.Second
)

// A Node is a running node.
type Node struct {
	cfg         *config.Config
	features    []feature.Feature // those that are open and on
	log         *slog.Logger
	guard       keyfile.Guard
	holder      *holderWatch
	registry    *consensus.Registry
	federation  *federation.Node
	cluster     cluster
	subjects    *subjectkeys.Keeper
	known       *knownkeys.Keeper
	lists       *statuslists.Keeper
	ahead       *readahead
	audit       *auditlog.Log // nil without keys.audit
	api         *httpapi.Server
	listener    net.Listener
	sides       []sideListener
	httpPairs   httpPairs
	https       *apitls.Files      // nil without api.tls
	certificate clusterCertificate // nil for plain TCP

	federationTLCP *tlcpnodes.Federation // nil without federation.tlcp

	clock   func() time.Time
	service *sdnotify.Service // nil without a service manager
}

// Addr returns the address on which HTTP is served.
func (n *Node) Addr() string { return n.listener.Addr().String() }

func (n *Node) now() trust.Time { return trust.TimeOf(n.clock()) }

// deadlines returns the expiry times of the lists, heads and certificates that the node depends on.
func (n *Node) deadlines() []expiry.Deadline {
	all := expiry.Of(registryAdapter{n.registry}.View(), n.now())
	if n.https != nil {
		all = append(all, n.https.Deadline(n.cfg.Code()))
	}
	if n.certificate != nil {
		all = append(all, n.certificate.Deadlines()...)
	}
	all = append(all, n.pairDeadlines()...)
	all = append(all, n.cfg.HolidayDeadlines(n.now())...)
	return append(all, n.lists.Deadlines()...)
}

// Run serves until ctx ends or a component fails, and then stops the node. It returns nil after a clean shutdown.
func (n *Node) Run(ctx context.Context) error {
	// The components get their own context, so that they stop in order and their exit is not mistaken for a failure.
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	var parts []func() error
	for _, f := range n.features {
		if f.Run != nil {
			parts = append(parts, func() error { return f.Run(work) })
		}
	}
	for _, side := range n.sides {
		parts = append(parts, func() error { return side.serve(n.api, side.Listener) })
	}
	ended := make(chan error, len(parts))
	for _, part := range parts {
		go func() { ended <- part() }()
	}
	watch, unwatch := context.WithCancel(ctx)
	defer unwatch()
	watching := make(chan struct{})
	go func() { n.service.Serving(watch, n.alive); close(watching) }()
	n.log.Info("serving", "http", n.Addr(), "p2p", n.federation.Addrs(), "peer", n.federation.ID().String())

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
	notice := time.Duration(n.cfg.API.Drain)
	n.service.Stopping(notice + stopWithin)
	if failure == nil && notice > 0 {
		n.api.Drain()
		select {
		case <-time.After(notice):
		case failure = <-ended:
			running--
		}
	}
	drain, stop := context.WithTimeout(context.WithoutCancel(ctx), drainWithin)
	defer stop()
	if err := n.api.Shutdown(drain); err != nil {
		n.log.Warn("draining HTTP requests", "error", err)
	}
	cancel()
	failure = errors.Join(failure, n.Close())
	late := time.NewTimer(drainWithin)
	defer late.Stop()
	for range running {
		select {
		case err := <-ended:
			failure = errors.Join(failure, err)
		case <-late.C: // the process is exiting; do not hang
			return errors.Join(failure, fmt.Errorf("stopping: a component of the node did not stop within %s", drainWithin))
		}
	}
	<-watching
	return failure
}

// Close releases everything that Open acquired, without waiting for requests. It is idempotent.
func (n *Node) Close() error {
	defer n.guard.Close()
	var errs []error
	if n.listener != nil {
		if err := n.listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	for _, side := range n.sides {
		_ = side.Close() // Shutdown may have closed it
	}
	if n.federation != nil {
		errs = append(errs, n.federation.Close())
	}
	n.closeAudit()                         // after the federation, which receives questions
	errs = append(errs, n.closeFeatures()) // after the federation, which writes records
	if n.registry != nil {
		errs = append(errs, n.registry.Close())
	}
	return errors.Join(errs...)
}

// Reconfigure applies the settings that can change at run time. It reports whether other settings changed and need a restart.
func (n *Node) Reconfigure(cfg *config.Config) (restart bool) {
	n.auditOwn("reload", cfg)
	n.known.SetBudget(cfg.Verify.Tables())
	same := *cfg
	same.Source = n.cfg.Source
	same.Verify.TablesMiB, same.Log, same.Keys.PassphraseFile = n.cfg.Verify.TablesMiB, n.cfg.Log, n.cfg.Keys.PassphraseFile
	same.Keys.Passphrase = n.cfg.Keys.Passphrase
	return !reflect.DeepEqual(&same, n.cfg)
}

// Run opens a node and serves until ctx ends. It notifies the service manager, if there is one. It passes configurations from changes,
// which may be nil, to Reconfigure.
func Run(ctx context.Context, cfg *config.Config, log *slog.Logger, changes <-chan *config.Config) error {
	service, err := sdnotify.Connect(os.Getenv, os.Getpid(), log.With("part", "notify"))
	if err != nil {
		return err
	}
	defer service.Close()
	opened := service.Starting()
	n, err := Open(cfg, log)
	opened()
	if err != nil {
		return err
	}
	n.service = service
	following, stop := context.WithCancel(ctx)
	var group sync.WaitGroup
	group.Go(func() {
		for {
			select {
			case <-following.Done():
				return
			case changed := <-changes:
				if err := cfg.Source.Signed.Check(changed.Source.Path, cfg.Subject(), changed.Source.Text); err != nil { // stores the serial
					log.Error("reloading the configuration: keeping the current one", "error", err)
					continue
				}
				restart := n.Reconfigure(changed)
				log.Info("reloaded the configuration", "tablesMiB", *changed.Verify.TablesMiB, "restartForTheRest", restart)
			}
		}
	})
	err = n.Run(ctx)
	stop()
	group.Wait()
	return err
}

// alive is the watchdog's probe. It sends an HTTP request to the node and calls the registry and the federation, so it fails or hangs
// if they do. It ignores readiness: a restart fixes a hung node, but not a missing leader or a partition.
func (n *Node) alive(ctx context.Context) error {
	if err := n.probeHTTP(ctx); err != nil {
		return fmt.Errorf("probing this node: %w", err)
	}
	reading := n.registry.Reading()
	defer reading.Close()
	n.registry.Leader()
	n.federation.Connected()
	return nil
}

func (n *Node) probeHTTP(ctx context.Context) error {
	if n.cfg.API.TLCP != nil {
		return probePort(ctx, n.Addr())
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Addr()+"/livez", nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if n.https != nil { // the probe carries no data, and a restart would not fix a bad certificate
		req.URL.Scheme, transport.TLSClientConfig = "https", &tls.Config{InsecureSkipVerify: true}
	}
	// A new connection also tests the listener. Any status counts, because api.allow may exclude the node's own address.
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}
