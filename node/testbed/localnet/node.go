package localnet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust"
)

// A Node is a node, or a mirror if Config has that section. It can be started and stopped
// repeatedly. Start, Stop and Kill must not run concurrently with each other, and the fields may
// only change while the node is stopped. The other methods are safe for concurrent use.
type Node struct {
	Name       string
	ConfigFile string         // read at each Start
	Config     config.Config  // written by WriteConfig; paths are relative to ConfigFile
	Client     *client.Client // set by WriteConfig
	HTTP       *http.Client   // set by WriteConfig; used by Client
	ConfigPin  string         // the value of HUTONG_CONFIG_PIN, for a signed configuration
	// Settings, if set, make WriteConfig pin their key and write a document with the shared settings
	// of Config.
	Settings *Settings
	// TLCP configures Client for a node whose API uses TLCP. Nil means an anonymous client that
	// trusts the node's CA.
	TLCP *tlcp.Config

	// If Binary is set, the node is a child process: `Binary node run --config ConfigFile`. It logs
	// to ConfigFile + ".log".
	Binary string
	Env    []string // added to the child's environment
	Args   []string // replace the arguments, to run another server such as a licence store

	// Logger is required if Binary is not set, in which case the node runs in this process.
	Logger *slog.Logger
	// Clock is the node's clock. Nil means the system clock.
	Clock func() time.Time
	// MaxFormatVersion is the newest format version that the node understands, for imitating a
	// different build. Zero means the version of this build.
	MaxFormatVersion int
	// Host is the node's place on an in-memory network, which Client then uses too. Nil means real
	// sockets.
	Host *memnet.Host
	// KeyRounds is as in keyfile.Protector.Rounds.
	KeyRounds int

	childStdin string
	currentRun atomic.Pointer[nodeRun] // nil while stopped
}

// A nodeRun lasts from a node's start to its exit.
type nodeRun struct {
	process     *os.Process   // nil if the node runs in this process
	stop        func()        // requests a graceful shutdown
	gracePeriod time.Duration // time allowed for the shutdown
	done        chan struct{}
	err         error // set before done is closed
}

// WriteConfig writes Config to ConfigFile, links the files that it names into the same directory, and
// creates Client.
func (n *Node) WriteConfig() error {
	text, err := n.renderConfig()
	if err != nil {
		return err
	}

	if err := n.createClient(); err != nil {
		return err
	}

	return config.Write(n.ConfigFile, text)
}

// LoadConfig takes the place of WriteConfig for an installed bundle: it reads Config and Name from
// ConfigFile, and creates Client.
func (n *Node) LoadConfig() error {
	cfg, err := config.Load(n.ConfigFile)
	if err != nil {
		return err
	}

	n.Config = *cfg
	n.Name = cfg.Node
	return n.createClient()
}

func (n *Node) createClient() error {
	transport, err := n.newTransport()
	if err != nil {
		return err
	}

	n.HTTP = &http.Client{Transport: transport}
	n.Client, err = client.New(n.URL(), client.Config{HTTP: n.HTTP})
	return err
}

func (n *Node) newTransport() (*http.Transport, error) {
	t := client.NewTransport()
	if n.Host != nil {
		t.DialContext = n.Host.Network.DialContext
	}

	if n.Config.API.TLCP == nil {
		return t, nil
	}

	tlcpConfig := n.TLCP
	if tlcpConfig == nil {
		ca := n.Config.API.TLCP.CA
		if !filepath.IsAbs(ca) {
			ca = filepath.Join(filepath.Dir(n.ConfigFile), ca)
		}

		files, err := tlcpcert.Open(tlcpcert.Config{Paths: tlcpcert.Paths{CA: ca}})
		if err != nil {
			return nil, err
		}

		tlcpConfig = files.ClientConfig()
	}

	tlcp.ConfigureTransport(t, tlcpConfig)
	// So that no request races with the node closing the connection.
	t.IdleConnTimeout = api.TLCPIdleTimeout - time.Minute
	return t, nil
}

// APIAddress returns the host and port of the HTTP API.
func (n *Node) APIAddress() string { return n.Config.API.Listen }

// DataDir returns the path of the data directory.
func (n *Node) DataDir() string {
	if filepath.IsAbs(n.Config.DataDir) {
		return n.Config.DataDir
	}

	return filepath.Join(filepath.Dir(n.ConfigFile), n.Config.DataDir)
}

// IsRunning reports whether the node has been started and has not been stopped or killed since.
func (n *Node) IsRunning() bool { return n.currentRun.Load() != nil }

// Process returns the child process of a running node.
func (n *Node) Process() *os.Process { return n.currentRun.Load().process }

// Start starts a stopped node. An in-process node is listening when Start returns; a child process
// may not be.
func (n *Node) Start() error {
	if n.IsRunning() {
		return fmt.Errorf("starting node %s: it is already running", n.Name)
	}

	start := n.openInProcess
	if n.Binary != "" {
		start = n.spawnChild
	}

	r := &nodeRun{done: make(chan struct{})}
	wait, err := start(r)
	if err != nil {
		return fmt.Errorf("starting node %s: %w", n.Name, err)
	}

	go func() {
		r.err = wait()
		close(r.done)
	}()

	n.currentRun.Store(r)
	return nil
}

func (n *Node) openInProcess(r *nodeRun) (wait func() error, err error) {
	cfg, err := config.Load(n.ConfigFile)
	if err != nil {
		return nil, err
	}

	if err := cfg.ApplyTuning(n.Config.FormatTuning()); err != nil {
		return nil, err
	}

	cfg.MaxFormatVersion = n.MaxFormatVersion
	cfg.Keys.Passphrase = n.Config.Keys.Passphrase
	cfg.SourceFile.Pin = n.ConfigPin
	env := node.Environment{Clock: n.Clock, KeyRounds: n.KeyRounds}
	if n.Host != nil {
		env.Network = n.Host
	}

	var server interface{ Run(context.Context) error }
	log := n.Logger.With("node", n.Name)
	if cfg.Mirror != nil {
		server, err = mirror.Open(mirror.Config{Settings: cfg, Logger: log, Environment: env})
	} else {
		server, err = node.OpenWithEnvironment(env, cfg, log)
	}

	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(context.Background())
	r.stop = cancel
	r.gracePeriod = 30 * time.Second
	return func() error { return server.Run(ctx) }, nil
}

func (n *Node) spawnChild(r *nodeRun) (wait func() error, err error) {
	logFile, err := os.OpenFile(n.ConfigFile+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer logFile.Close()

	cmd := exec.Command(n.Binary, "node", "run", "--config", n.ConfigFile)
	if n.Args != nil {
		cmd = exec.Command(n.Binary, n.Args...)
	}

	cmd.Env = append(os.Environ(), n.Env...)
	cmd.SysProcAttr = childAttributes()
	cmd.Env = append(cmd.Env, signedfile.PinEnvVar+"="+n.ConfigPin, config.TuningVariable+"="+n.Config.FormatTuning())
	cmd.Stdin = strings.NewReader(n.childStdin)
	cmd.Stdout = logFile
	cmd.Stderr = logFile
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	r.process = cmd.Process
	r.gracePeriod = 15 * time.Second
	r.stop = func() { _ = askToStop(cmd.Process) } // it may have exited already
	return cmd.Wait, nil
}

// Stop shuts the node down and returns an error unless it exits cleanly. It does nothing if the node is
// stopped. After the grace period, a child process is killed and an in-process node is abandoned.
func (n *Node) Stop() error {
	r := n.currentRun.Swap(nil)
	if r == nil {
		return nil
	}

	if n.Client != nil {
		n.Client.Close()
	}

	r.stop()
	select {
	case <-r.done:
	case <-time.After(r.gracePeriod):
		if r.process != nil {
			r.kill()
		}

		return fmt.Errorf("stopping node %s: still running after %v", n.Name, r.gracePeriod)
	}

	if r.err != nil {
		return n.exitError(r)
	}

	return nil
}

// Kill sends SIGKILL to a running child process and waits for it. It returns an error if the
// process exited for another reason.
func (n *Node) Kill() error {
	if err := n.CheckAlive(); err != nil {
		return err
	}

	r := n.currentRun.Swap(nil)
	r.kill()
	if exit, ok := errors.AsType[*exec.ExitError](r.err); !ok || !wasKilled(exit) {
		return n.exitError(r)
	}

	return nil
}

func (r *nodeRun) kill() {
	_ = r.process.Kill() // it may have exited already
	<-r.done
}

// CheckAlive returns an error if the node has exited without a call to Stop or Kill. The error
// wraps the cause, such as an *exec.ExitError.
func (n *Node) CheckAlive() error {
	if r := n.currentRun.Load(); r != nil {
		select {
		case <-r.done:
			return n.exitError(r)
		default:
		}
	}

	return nil
}

func (n *Node) exitError(r *nodeRun) error {
	cause := r.err
	if cause == nil {
		cause = errors.New("exit status 0")
	}

	err := fmt.Errorf("node %s exited: %w", n.Name, cause)
	if log, _ := os.ReadFile(n.ConfigFile + ".log"); len(log) > 0 {
		return fmt.Errorf("%w; the end of its log:\n%s", err, log[max(0, len(log)-2000):])
	}

	return err
}

// CheckReady returns an error unless the node reports that it is ready.
func (n *Node) CheckReady(ctx context.Context) error {
	ready, text, err := n.Client.Ready(ctx)
	if err != nil {
		return err
	}

	if !ready {
		return fmt.Errorf("node %s is not ready: %s", n.Name, strings.TrimSpace(text))
	}

	return nil
}

// ProvinceState returns the node's state of a province and its applied Raft index. It fails if the
// node does not know the province.
func (n *Node) ProvinceState(
	ctx context.Context,
	province trust.Province,
) (p api.ProvinceState, appliedIndex uint64, err error) {
	state, err := n.Client.Node(ctx)
	if err != nil {
		return p, 0, err
	}

	for _, p := range state.Provinces {
		if p.Province == province {
			return p, state.Applied, nil
		}
	}

	return p, 0, fmt.Errorf("node %s does not know province %s", n.Name, province)
}
