package localnet

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
)

// A Holder is a child process that runs `hutong keys serve`. It can be started and stopped repeatedly.
type Holder struct {
	Socket string        // for keys.holder
	Guard  keyfile.Guard // for the ceremonies

	process Node
}

// NewHolder returns a stopped holder for a directory from holder.Create or holder.Clone. roles is "node" or "all". The passphrase goes
// through a pipe. The log is dir + ".log". Both paths must be absolute, and socket at most 103 bytes long.
func NewHolder(binary, dir, socket, roles string, passphrase []byte) *Holder {
	return &Holder{
		Socket: socket, Guard: keyfile.Guard{Holder: keyholder.New(keyholder.Config{Socket: socket, Timeout: time.Minute})},
		process: Node{
			Name: dir, ConfigFile: dir, Binary: binary, input: string(passphrase) + "\n",
			Args: []string{"keys", "serve", "--dir", dir, "--socket", socket, "--roles", roles},
		},
	}
}

// Start returns when the holder answers. After an error it is stopped.
func (h *Holder) Start(ctx context.Context) error {
	if err := h.process.Start(); err != nil {
		return err
	}
	if err := Retry(ctx, h.Socket, time.Minute, func(context.Context) error { return h.Guard.Holder.Ping() }, &h.process); err != nil {
		return errors.Join(err, h.Stop())
	}
	return nil
}

// Stop is like Node.Stop.
func (h *Holder) Stop() error {
	h.Guard.Close()
	return h.process.Stop()
}
