package localnet

import (
	"log/slog"
	"path/filepath"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
)

// NewMirror describes a mirror that listens on a host and port. Its folder will be dir/name, and
// its directory dir/name-config. The caller may change it, and then calls Configure and Start. It
// logs nothing unless it gets another Logger.
func NewMirror(dir, name, listen string, pin trust.Digest, upstreams ...string) *Node {
	return &Node{
		Name:       name,
		ConfigFile: filepath.Join(dir, name+"-config", config.NodeFile),
		Logger:     slog.New(slog.DiscardHandler),
		Config: config.Config{
			Node:        name,
			DataDir:     filepath.Join("..", name),
			NationalPin: pin.String(),
			Mirror:      &config.Mirror{Upstreams: upstreams},
			API:         config.API{Listen: listen},
		},
	}
}

// URL returns the address of the HTTP API.
func (n *Node) URL() string {
	if n.Config.API.TLS != nil || n.Config.API.TLCP != nil {
		return "https://" + n.API()
	}

	return "http://" + n.API()
}
