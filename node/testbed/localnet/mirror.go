package localnet

import (
	"log/slog"
	"path/filepath"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
)

// NewMirror describes a mirror that listens on a host and port. Its data folder will be dir/name,
// and its configuration directory dir/name-config. The caller may change the result, and then calls
// WriteConfig and Start. The mirror logs nothing unless its Logger is replaced.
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
		return "https://" + n.APIAddress()
	}

	return "http://" + n.APIAddress()
}
