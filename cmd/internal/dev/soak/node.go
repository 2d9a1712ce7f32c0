package soak

import (
	"context"
	"flag"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/loglimit"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
)

const day = 24 * time.Hour

// A simulatedClock is the system's clock, set back by whole days. The number of days is stored as
// the size of a file, so all processes see a step at once.
type simulatedClock struct{ *os.File }

func openClock(dir string) (simulatedClock, error) {
	f, err := os.OpenFile(filepath.Join(dir, "clock"), os.O_CREATE|os.O_RDWR, 0o600)
	return simulatedClock{f}, err
}

func (c simulatedClock) setBack(days int) error { return c.Truncate(int64(days)) }

func (c simulatedClock) now() time.Time {
	info, err := c.Stat()
	if err != nil {
		panic(err) // the file is open
	}

	return time.Now().Add(-time.Duration(info.Size()) * day)
}

// NodeCommand is the first argument of each child process of Run.
const NodeCommand = "soak-node"

// Serve runs a node on the simulated clock until ctx is done. args are the arguments that follow
// NodeCommand.
func Serve(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet(NodeCommand, flag.ContinueOnError)
	configFile := flags.String("config", "", "the node's configuration (YAML)")
	profilerAddress := flags.String("profiles", "", "address at which to serve profiles")
	if err := flags.Parse(args); err != nil {
		return err
	}

	cfg, err := config.Load(*configFile)
	if err != nil {
		return err
	}

	// configFile is PROVINCE/machines/NODE/node.yaml
	clock, err := openClock(filepath.Join(filepath.Dir(*configFile), "../../.."))
	if err != nil {
		return err
	}

	listener, err := net.Listen("tcp", *profilerAddress)
	if err != nil {
		return err
	}
	defer listener.Close()

	runtime.MemProfileRate = 16 << 10
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/usage", handleUsage)
	go http.Serve(listener, mux)
	n, err := node.OpenWithEnvironment(
		node.Environment{Clock: clock.now},
		cfg,
		slog.New(loglimit.New(slog.NewJSONHandler(os.Stderr, nil))),
	)
	if err != nil {
		return err
	}

	return n.Run(ctx)
}

// A server is a node as the soak sees it.
type server struct {
	*localnet.Node
	profilerAddress string // host and port
	isFrozen        bool
	isServing       bool          // the node has caught up and receives load; guarded by world.mu
	state           api.NodeState // as of the last world.waitForAgreement
}

func (s *server) start() error {
	s.Args = []string{
		NodeCommand,
		"--config",
		s.ConfigFile,
		"--profiles",
		s.profilerAddress,
	}
	return s.Start()
}

func (s *server) freeze() error {
	s.isFrozen = true
	return s.Process().Signal(syscall.SIGSTOP)
}

func (s *server) unfreeze() error {
	if !s.isFrozen {
		return nil
	}

	s.isFrozen = false
	return s.Process().Signal(syscall.SIGCONT)
}

// provinceState returns the node's state for a province as of the last world.waitForAgreement.
func (s *server) provinceState(province trust.Province) api.ProvinceState {
	for _, p := range s.state.Provinces {
		if p.Province == province {
			return p
		}
	}

	return api.ProvinceState{}
}
