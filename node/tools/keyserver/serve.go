package keyserver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/node/tools/keyserver/keylog"
)

const (
	socketMode         = 0o660
	maxSocketPathBytes = 107 // see unix(7)
	maxConnections     = 512 // a client opens at most 40
	idleTimeout        = 5 * time.Minute
	writeTimeout       = 10 * time.Second
	flushInterval      = time.Second
)

// Listen creates a socket that the process's user and group may use. It replaces the socket of a
// key server that has died.
func Listen(socketPath string) (net.Listener, error) {
	// An abstract socket has no permissions.
	if socketPath == "" || socketPath[0] == '@' || len(socketPath) > maxSocketPathBytes {
		return nil, fmt.Errorf("invalid socket %q: must be a file path of at most %d bytes",
			socketPath, maxSocketPathBytes)
	}

	if info, err := os.Lstat(socketPath); err == nil && info.Mode().Type() == fs.ModeSocket {
		if conn, err := net.Dial("unix", socketPath); err == nil {
			_ = conn.Close()
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			_ = os.Remove(socketPath) // Listen reports a failure
		}
	}

	l, err := (&net.ListenConfig{Control: restrictSocketMode}).Listen(context.Background(), "unix", socketPath)
	if err != nil {
		return nil, err
	}

	if err := os.Chmod(socketPath, socketMode); err != nil { // undoes the umask
		return nil, errors.Join(err, l.Close())
	}

	return l, nil
}

// Serve handles requests until ctx is done, and then returns nil. It closes listener. It returns
// keylog.ErrWriteFailed if the disk fails.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	if err := s.markCloneUsed(); err != nil {
		return errors.Join(err, listener.Close())
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConnections)
	group.Go(func() error {
		defer listener.Close()
		return s.runFlushLoop(ctx)
	})

	group.Go(func() error {
		for {
			conn, err := listener.Accept()
			if err != nil {
				if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
					return nil
				}

				return err
			}

			if !group.TryGo(func() error {
				s.serveConnection(ctx, conn)
				return nil
			}) {
				_ = conn.Close()
			}
		}
	})

	return group.Wait()
}

func (s *Server) runFlushLoop(ctx context.Context) error {
	for tickCh := time.Tick(flushInterval); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tickCh:
		}

		if err := s.usageLog.Flush(); errors.Is(err, keylog.ErrWriteFailed) {
			return err
		} else if err != nil {
			s.cfg.Logger.Error("writing the key usage log", "error", err)
		}
	}
}

func (s *Server) serveConnection(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	caller := userAtHost(peerUID(conn))
	reader := bufio.NewReader(conn)
	for conn.SetReadDeadline(time.Now().Add(idleTimeout)) == nil {
		request, err := frame.Read(reader)
		if err != nil {
			return
		}

		response := s.handleRequest(request, caller)
		if conn.SetWriteDeadline(time.Now().Add(writeTimeout)) != nil || frame.Write(conn, response) != nil {
			return
		}
	}
}
