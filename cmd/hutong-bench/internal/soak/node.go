package soak

import (
	"context"
	"fmt"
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

// A clock is the system's clock, set back by whole days. Their number is the size of a file, so all
// processes see a step at once.
type clock struct{ *os.File }

func openClock(dir string) (clock, error) {
	f, err := os.OpenFile(filepath.Join(dir, "clock"), os.O_CREATE|os.O_RDWR, 0o600)
	return clock{f}, err
}

func (c clock) setBack(days int) error { return c.Truncate(int64(days)) }

func (c clock) now() time.Time {
	info, err := c.Stat()
	if err != nil {
		panic(err) // the file is open
	}

	return time.Now().Add(-time.Duration(info.Size()) * day)
}

// Serve runs a node on the clock of the soak until ctx ends. Unless old is set, the node claims to
// read the next version of the signed formats. It serves its profiles at the address profiles.
func Serve(ctx context.Context, file, profiles string, old bool) error {
	cfg, err := config.Load(file)
	if err != nil {
		return err
	}

	if !old {
		cfg.MaxFormatVersion = nextFormat
	}

	c, err := openClock(filepath.Join(filepath.Dir(file), "../../..")) // file is PROVINCE/machines/NODE/node.yaml
	if err != nil {
		return err
	}

	listener, err := net.Listen("tcp", profiles)
	if err != nil {
		return err
	}
	defer listener.Close()

	runtime.MemProfileRate = 16 << 10
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/usage", serveUsage)
	go http.Serve(listener, mux)
	n, err := node.OpenIn(
		node.Environment{Clock: c.now},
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
	profiles string // host and port
	old      bool   // see Serve
	frozen   bool
	serving  bool          // it has caught up and receives load; guarded by world.mu
	state    api.NodeState // as of the last world.settle
}

func (s *server) start() error {
	s.Args = []string{"soak-node", "--config", s.ConfigFile, "--profiles", s.profiles, fmt.Sprint("--old=", s.old)}
	return s.Start()
}

func (s *server) freeze() error {
	s.frozen = true
	return s.Process().Signal(syscall.SIGSTOP)
}

func (s *server) thaw() error {
	if !s.frozen {
		return nil
	}

	s.frozen = false
	return s.Process().Signal(syscall.SIGCONT)
}

// province returns what the node had of a province at the last world.settle.
func (s *server) province(code trust.Province) api.ProvinceState {
	for _, p := range s.state.Provinces {
		if p.Province == code {
			return p
		}
	}

	return api.ProvinceState{}
}
