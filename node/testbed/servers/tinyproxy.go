package servers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

// A ProxyConfig describes a forward proxy.
type ProxyConfig struct {
	User, Password string // required; letters, digits and hyphens
	// Upstream is the host:port of an HTTP server that receives every request, whatever server the
	// request names. It simulates a network that only the proxy can reach. Empty means none.
	Upstream string
	// ConnectPort is the only port to which the proxy opens tunnels. Zero allows all ports.
	ConnectPort int
}

// A Proxy is Debian's Tinyproxy.
type Proxy struct {
	*process
	Address string // 127.0.0.1:PORT
}

// Start starts Tinyproxy.
func (c ProxyConfig) Start(ctx context.Context) (*Proxy, error) {
	program, err := findProgram("tinyproxy", "tinyproxy-bin")
	if err != nil {
		return nil, err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", "tinyproxy")
	if err != nil {
		return nil, err
	}

	config := fmt.Sprintf("Listen 127.0.0.1\nPort %d\nBasicAuth %s %s\n", ports[0], c.User, c.Password)
	if c.Upstream != "" {
		config += "Upstream http " + c.Upstream + "\n"
	}

	if c.ConnectPort != 0 {
		config += fmt.Sprintln("ConnectPort", c.ConnectPort)
	}

	configFile := filepath.Join(dir, "tinyproxy.conf")
	if err := os.WriteFile(configFile, []byte(config), 0o600); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	proxy := &Proxy{Address: fmt.Sprintf("127.0.0.1:%d", ports[0])}
	cmd := exec.Command(program, "-d", "-c", configFile)
	proxy.process, err = startProcess(ctx, dir, cmd, os.Kill, newListeningCheck(proxy.Address))
	if err != nil {
		return nil, err
	}

	return proxy, nil
}
