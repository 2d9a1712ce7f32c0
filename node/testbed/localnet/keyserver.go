package localnet

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// A KeyServer is a child process that runs `hutong keys serve`. It can be started and stopped
// repeatedly.
type KeyServer struct {
	Socket    string            // for keys.server
	Protector keyfile.Protector // for the commands that use a key directory

	process Node
}

// NewKeyServer returns a stopped key server for a directory from keyserver.Create or
// keyserver.Clone. roles is "node" or "all". The passphrase goes through a pipe. The log is dir +
// ".log". Both paths must be absolute, and socket at most 103 bytes long.
func NewKeyServer(binary, dir, socket, roles string, passphrase []byte) *KeyServer {
	return &KeyServer{
		Socket:    socket,
		Protector: keyfile.Protector{KeyServer: keyclient.New(keyclient.Config{Socket: socket, Timeout: time.Minute})},
		process: Node{
			Name:       dir,
			ConfigFile: dir,
			Binary:     binary,
			childStdin: string(passphrase) + "\n",
			Args:       []string{"keys", "serve", "--dir", dir, "--socket", socket, "--roles", roles},
		},
	}
}

// Start starts the key server and returns once it responds. After an error, the key server is
// stopped.
func (s *KeyServer) Start(ctx context.Context) error {
	if err := s.process.Start(); err != nil {
		return err
	}

	err := Retry(ctx, s.Socket, time.Minute, func(context.Context) error {
		return s.Protector.KeyServer.Ping()
	}, &s.process)
	if err != nil {
		return errors.Join(err, s.Stop())
	}

	return nil
}

// Stop is like Node.Stop.
func (s *KeyServer) Stop() error {
	s.Protector.Close()
	return s.process.Stop()
}
