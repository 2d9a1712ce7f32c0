package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/channel/tlcpcert"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/keys/keyfile"
)

// httpPairs has the TLCP files of the HTTP listeners and clients, by the name of their setting.
type httpPairs map[string]*tlcpcert.Files

func openHTTPPairs(cfg *config.Config, guard keyfile.Guard, log *slog.Logger) (httpPairs, error) {
	pairs := httpPairs{}
	for _, s := range cfg.HTTPOverTLCP() {
		c := nodePair(cfg, s.TLCP, guard, log)
		c.Setting = s.Name
		files, err := tlcpcert.Open(c)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.Name, err)
		}
		pairs[s.Name] = files
	}
	return pairs, nil
}

func checkHTTPPairs(cfg *config.Config, guard keyfile.Guard) error {
	pairs, err := openHTTPPairs(cfg, guard, slog.New(slog.DiscardHandler))
	for _, files := range pairs {
		err = errors.Join(err, files.CheckValidity())
	}
	return err
}

// A sideListener is an HTTP listener beside api.listen.
type sideListener struct {
	net.Listener
	serve func(*httpapi.Server, net.Listener) error
}

func (s *startup) openListeners() (err error) {
	if s.httpPairs, err = openHTTPPairs(s.cfg, s.guard, s.log); err != nil {
		return err
	}
	listen := func(address string, serve func(*httpapi.Server, net.Listener) error) error {
		l, err := transport.OrTCP(s.env.Network).Listen(address)
		if err == nil {
			s.sides = append(s.sides, sideListener{l, serve})
		}
		return err
	}
	if c := s.cfg.API.Console; c != nil {
		settings := s.httpPairs[config.ConsoleTLCP].ServerConfig(c.RequireClientCertificate)
		err = listen(c.Listen, func(api *httpapi.Server, l net.Listener) error { return api.ServeConsole(l, settings) })
	}
	if err == nil && s.cfg.API.Monitor != "" {
		err = listen(s.cfg.API.Monitor, (*httpapi.Server).ServeMonitor)
	}
	return err
}

// probePort checks that the server at address accepts a connection and closes it when the client has nothing to say. It avoids the TLCP
// handshake, which needs the key holder: a restart of the node would not bring that back.
func probePort(ctx context.Context, address string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, conn)
	return err
}
