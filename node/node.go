// Package node puts a node together: the registry of the cluster (consensus), the exchange with the other provinces
// (federation) and the HTTP interface, from one configuration.
//
// Open takes the steps of starting in order and undoes those taken when one fails. Run serves until its context ends
// or a part fails, and then stops in the one order that loses nothing: HTTP first, so that no new request comes; then
// the federation, which hands work to the registry; then the registry, which hands over leadership and closes its
// stores.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"sync"
	"syscall"
	"time"

	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/expiry"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/node/knownkeys"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/sdnotify"
	"github.com/hutong-project/hutong/node/statuslists"
	"github.com/hutong-project/hutong/node/subjectkeys"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// drainWithin bounds the wait for the requests under way when the node stops; stopWithin is what the service manager
// is asked for, which adds handing over leadership and closing the stores.
const (
	drainWithin = 5 * time.Second
	stopWithin  = 40 * time.Second
)

// A Node is a running node. Open starts it, Run serves, Close ends it.
type Node struct {
	cfg        *config.Config
	log        *slog.Logger
	registry   *consensus.Registry
	federation *federation.Node
	cluster    cluster
	subjects   *subjectkeys.Keeper
	known      *knownkeys.Keeper
	lists      *statuslists.Keeper
	ahead      *readahead
	records    *records.Keeper // nil: none are kept
	api        *httpapi.Server
	listener   net.Listener
	deadlines  func() []expiry.Deadline
	clock      func() time.Time
	service    *sdnotify.Service // nil: nobody waits for word
}

// keys are the private keys that a node holds.
type keys struct {
	head     []*sm2sig.PrivateKey
	operator *sm2sig.PrivateKey
	subject  []*statuslog.SubjectKey
	lists    *tokenstatus.Signer // nil: none
}

// Open starts a node. The error of a step that failed names the step.
func Open(cfg *config.Config, log *slog.Logger) (*Node, error) { return OpenAt(cfg, log, time.Now) }

// OpenAt is Open with another clock: signed times come from it and are compared with it, while timers follow the system's.
func OpenAt(cfg *config.Config, log *slog.Logger, clock func() time.Time) (_ *Node, err error) {
	n := &Node{cfg: cfg, log: log}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	passphrase, err := keyfile.Passphrase(cfg.Keys.PassphraseFile)
	if err != nil {
		return nil, fmt.Errorf("opening the keys: %w", err)
	}
	held, err := openKeys(cfg, passphrase)
	if err != nil {
		return nil, fmt.Errorf("opening the keys: %w", err)
	}
	tokens, err := access.OpenTokens(cfg.API.Tokens)
	if err != nil {
		return nil, err
	}
	tokens.LogTo(log)
	gate, err := access.NewGate(cfg.API.Allow, cfg.API.Rate.PerSecond, cfg.API.Rate.Burst)
	if err != nil {
		return nil, err
	}
	// The port is taken first: it is what most often is in use, and nothing has been changed yet.
	if n.listener, err = net.Listen("tcp", cfg.API.Listen); err != nil {
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			err = fmt.Errorf("%w: others may reach this machine at an address that it does not have; `hutong province move-node --listen` names its own", err)
		}
		return nil, fmt.Errorf("listening for HTTP on api.listen: %w", err)
	}
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))

	forward := &witnesses{}
	registry := registryConfig(cfg, held, forward, log)
	registry.Clock, registry.Permit, registry.Calls = clock, permit(tokens), n.cluster.table()
	certificate, err := openCertificate(cfg, passphrase, log)
	if err != nil {
		return nil, err
	}
	if certificate != nil {
		registry.TLS = certificate
	}
	if n.registry, err = consensus.Open(registry); err != nil {
		return nil, fmt.Errorf("opening the registry: %w", err)
	}
	if err = metrics.Register(n.registry.Collector()); err != nil {
		return nil, fmt.Errorf("registering the registry's metrics: %w", err)
	}
	n.subjects, err = subjectkeys.Open(subjectkeys.Config{
		Dir: filepath.Join(cfg.DataDir, "subject-keys"), Passphrase: passphrase, Own: held.subject,
		Beliefs: beliefs{n.registry}, Logger: log.With("part", "subjectkeys"),
	})
	if err != nil {
		return nil, err
	}
	if err = metrics.Register(n.subjects.Collector()); err != nil {
		return nil, fmt.Errorf("registering the metrics of the subject keys: %w", err)
	}
	n.known = knownkeys.New(beliefs{n.registry}, cfg.Verify.Tables(), log.With("part", "knownkeys"))
	if err = n.known.Register(metrics); err != nil {
		return nil, fmt.Errorf("registering the metrics of known keys: %w", err)
	}
	if n.lists, err = n.openStatusLists(cfg); err != nil {
		return nil, err
	}
	n.ahead = &readahead{view: beliefs{n.registry}.View, changed: n.registry.Changed}
	if err = n.openRecords(cfg, metrics, clock); err != nil {
		return nil, err
	}
	if n.federation, err = n.openFederation(cfg, passphrase, metrics, clock); err != nil {
		return nil, fmt.Errorf("starting the federation: %w", err)
	}
	forward.Store(n.federation)
	n.cluster.serve(n.registry, n.federation, n.subjects, n.records)
	n.deadlines = func() []expiry.Deadline {
		all := expiry.Of(beliefs{n.registry}.View(), trust.TimeOf(clock()))
		if certificate != nil {
			all = append(all, certificate.Deadlines()...)
		}
		return append(all, n.lists.Deadlines()...)
	}
	if err = metrics.Register(expiry.Collector(n.deadlines)); err != nil {
		return nil, fmt.Errorf("registering the metrics of what runs out: %w", err)
	}
	n.clock = clock
	verdicts := httpapi.NewVerdicts()
	if err = metrics.Register(verdicts); err != nil {
		return nil, fmt.Errorf("registering the metrics of verdicts: %w", err)
	}
	n.api = httpapi.New(httpapi.Config{
		Node: cfg.Node, Province: cfg.Code(),
		Reader: n.registry, Consistency: n.registry, Lists: n.registry, StatusLog: n.registry, Peers: exchange{n.federation},
		Members:     membership{n.registry},
		Prepared:    n.ahead.Done,
		StatusLists: n.lists,
		Bundles:     n.registry,
		PublicLists: n.publicLists(cfg, held, clock),
		Compactor:   n.registry,
		LogShrunk:   cfg.Federation.LogShrunk,
		Publication: &n.cluster, Backups: n.registry, Health: n.registry,
		Tokens: tokens, Gate: gate, SubjectKeys: n.subjects,
		Certificate: certificateOf(certificate),
		Metrics:     promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}),
		Verdicts:    verdicts,
		Records:     n.uses(),
		Logger:      log, Clock: clock,
	})
	return n, nil
}

// Addr returns the address on which HTTP is served.
func (n *Node) Addr() string { return n.listener.Addr().String() }

// Run serves until ctx ends or a part fails, then stops. It returns nil when it stopped because ctx ended.
func (n *Node) Run(ctx context.Context) error {
	// The parts do not see ctx end: they would all stop at once, not in order, and look as if they had ended by themselves.
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	parts := []func() error{
		func() error { return n.registry.Run(work) },
		func() error { return n.federation.Run(work) },
		func() error { return n.subjects.Run(work, &n.cluster) },
		func() error { return n.lists.Run(work, n.federation) },
		func() error { return n.ahead.run(work) },
		func() error { return n.known.Run(work) },
		func() error { return n.keepRecords(work) },
		func() error {
			return expiry.Watch(work, n.deadlines, func() trust.Time { return trust.TimeOf(n.clock()) }, n.log)
		},
		func() error { return n.api.Serve(n.listener) },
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
	case failure = <-ended: // no part ends by itself while all is well
		running--
		if failure == nil {
			failure = errors.New("a part of the node ended by itself")
		}
	}
	unwatch()
	n.service.Stopping(stopWithin)
	drain, stop := context.WithTimeout(context.WithoutCancel(ctx), drainWithin)
	defer stop()
	if err := n.api.Shutdown(drain); err != nil {
		n.log.Warn("ending the requests under way", "error", err)
	}
	cancel()
	failure = errors.Join(failure, n.Close())
	late := time.NewTimer(drainWithin)
	defer late.Stop()
	for range running {
		select {
		case err := <-ended:
			failure = errors.Join(failure, err)
		case <-late.C: // the process ends anyway: better a line in the log than a node that hangs
			return errors.Join(failure, fmt.Errorf("stopping: a part of the node did not end within %s", drainWithin))
		}
	}
	<-watching
	return failure
}

// Close ends what Open started, without waiting for requests. It may be called again.
func (n *Node) Close() error {
	var errs []error
	if n.listener != nil {
		if err := n.listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	if n.federation != nil {
		errs = append(errs, n.federation.Close())
	}
	if n.records != nil {
		errs = append(errs, n.records.Close()) // the federation hands records over, and takes some
	}
	if n.registry != nil {
		errs = append(errs, n.registry.Close())
	}
	return errors.Join(errs...)
}

// Reconfigure takes over what of a configuration can change while the node runs, and reports whether anything else in it
// differs from the one that the node was opened with, which takes a restart.
func (n *Node) Reconfigure(cfg *config.Config) (restart bool) {
	n.known.SetBudget(cfg.Verify.Tables())
	same := *cfg
	same.Verify.TablesMiB, same.Log, same.Keys.PassphraseFile = n.cfg.Verify.TablesMiB, n.cfg.Log, n.cfg.Keys.PassphraseFile
	return !reflect.DeepEqual(&same, n.cfg)
}

// Run opens a node and serves until ctx ends. Where a service manager started this process, it is told. Configurations that
// come from changes, which may be nil, go to Reconfigure.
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
				restart := n.Reconfigure(changed)
				log.Info("took over the configuration", "tablesMiB", *changed.Verify.TablesMiB, "restartForTheRest", restart)
			}
		}
	})
	err = n.Run(ctx)
	stop()
	group.Wait()
	return err
}

func openKeys(cfg *config.Config, passphrase []byte) (held keys, err error) {
	for _, file := range cfg.Keys.Head {
		key, err := keyfile.LoadSM2(file, passphrase)
		if err != nil {
			return held, err
		}
		held.head = append(held.head, key)
	}
	for _, file := range cfg.Keys.Subject {
		key, err := keyfile.LoadSubjectKey(file, passphrase)
		if err != nil {
			return held, err
		}
		held.subject = append(held.subject, key)
	}
	if cfg.Keys.Operator != "" {
		if held.operator, err = keyfile.LoadSM2(cfg.Keys.Operator, passphrase); err != nil {
			return held, err
		}
	}
	held.lists, err = listSigner(cfg, passphrase, held)
	return held, err
}

func registryConfig(cfg *config.Config, held keys, forward *witnesses, log *slog.Logger) consensus.Config {
	heartbeat := time.Duration(cfg.Cluster.Heartbeat)
	c := consensus.Config{
		Dir: cfg.DataDir, NodeID: cfg.Node, Bind: cmp.Or(cfg.Cluster.Listen, cfg.Self().Address), Advertise: cfg.Self().Address, Bootstrap: cfg.Cluster.Bootstrap,
		Reads: cfg.Reads, Own: cfg.Code(), Pin: cfg.Pin(), Founded: cfg.Founded(), HeadKeys: held.head, OperatorKey: held.operator,
		PublicLists: cfg.API.StatusLists,
		Witnesses:   forward, PeerClock: forward.peerClock, Logger: log.With("part", "consensus"),
		HeartbeatTimeout: heartbeat, ElectionTimeout: heartbeat,
		DiskLimit: time.Duration(cfg.Disk.Limit), Reserve: cfg.Disk.Reserve(), Cache: int64(cfg.Disk.CacheMiB) << 20, AuditShare: cfg.Disk.AuditShare,
		Autopilot: consensus.Autopilot{
			Off: cfg.Cluster.Autopilot.Off, LastContact: time.Duration(cfg.Cluster.Autopilot.LastContact),
			MaxTrailing: cfg.Cluster.Autopilot.MaxTrailing, Stabilization: time.Duration(cfg.Cluster.Autopilot.Stabilization),
		},
	}
	for _, m := range cfg.Cluster.Members {
		c.Members = append(c.Members, consensus.Member{ID: m.ID, Address: m.Address, Joined: m.Joined})
	}
	return c
}

func (n *Node) openFederation(cfg *config.Config, passphrase []byte, metrics prometheus.Registerer, clock func() time.Time) (*federation.Node, error) {
	identity, err := keyfile.LoadIdentity(cfg.Federation.Identity, passphrase)
	if err != nil {
		return nil, err
	}
	var networkKey *[keyfile.FederationKeySize]byte
	if file := cfg.Federation.NetworkKey; file != "" {
		if networkKey, err = keyfile.LoadFederationKey(file); err != nil {
			return nil, err
		}
	}
	addr, err := net.ResolveTCPAddr("tcp", cfg.Federation.Listen)
	if err != nil {
		return nil, fmt.Errorf("resolving federation.listen: %w", err)
	}
	if addr.IP == nil {
		addr.IP = net.IPv4zero
	}
	listen, err := manet.FromNetAddr(addr)
	if err != nil {
		return nil, fmt.Errorf("resolving federation.listen: %w", err)
	}
	settings := federation.Config{
		Identity: identity, Listen: []string{listen.String()}, Own: cfg.Code(), Registry: beliefs{n.registry}, SubjectKeys: n.subjects,
		Allow: cfg.Federation.Ranges(), NetworkKey: networkKey,
		Exchange: time.Duration(cfg.Federation.Exchange), Clock: clock, Logger: n.log.With("part", "federation"), Registerer: metrics,
	}
	if n.records != nil {
		settings.Records = n.records
	}
	return federation.New(settings)
}
