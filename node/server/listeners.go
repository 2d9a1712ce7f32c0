package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/apitls"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// openTLCPPairs returns the pairs that it could open, even with an error.
func openTLCPPairs(
	cfg *config.Config,
	protector keyfile.Protector,
	log *slog.Logger,
) (map[string]*tlcpcert.Reloader, error) {
	pairs := map[string]*tlcpcert.Reloader{}
	var errs []error
	for _, setting := range cfg.HTTPTLCPConfigs() {
		pairCfg := TLCPPairConfig(cfg, setting.TLCP, protector, log)
		pairCfg.SettingName = setting.Name
		reloader, err := tlcpcert.Open(pairCfg)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", setting.Name, err))
			continue
		}

		pairs[setting.Name] = reloader
	}

	return pairs, errors.Join(errs...)
}

// TLCPPairConfig returns the configuration for opening the TLCP files that paths names.
func TLCPPairConfig(
	cfg *config.Config,
	paths *config.TLCP,
	protector keyfile.Protector,
	log *slog.Logger,
) tlcpcert.Config {
	return tlcpcert.Config{
		Paths:        *paths,
		FileVerifier: cfg.SourceFile.Verifier,
		Logger:       log,
		LoadKey:      func(path string) (*sm2sig.PrivateKey, error) { return keyfile.LoadSM2(path, protector) },
	}
}

// CheckTLCPPairs checks that the TLCP certificate pairs for HTTP can be loaded and are currently
// valid.
func CheckTLCPPairs(cfg *config.Config, protector keyfile.Protector) error {
	pairs, err := openTLCPPairs(cfg, protector, slog.New(slog.DiscardHandler))
	for _, reloader := range pairs {
		err = errors.Join(err, reloader.CheckValidity())
	}

	return err
}

// CheckHTTPS checks that the HTTPS certificate and its key can be loaded.
func CheckHTTPS(cfg *config.Config, protector keyfile.Protector) (err error) {
	if tlsSettings := cfg.API.TLS; tlsSettings != nil {
		_, err = apitls.Open(apitls.Config{
			CertFile:  tlsSettings.CertificateFile,
			KeyFile:   tlsSettings.KeyFile,
			Protector: protector,
			Logger:    slog.New(slog.DiscardHandler),
		})
	}

	return err
}

// TLCPDeadlines returns the expiry of the TLCP certificates for HTTP.
func (s *Server) TLCPDeadlines() (deadlines []expiry.Deadline) {
	for _, setting := range s.Config.HTTPTLCPConfigs() {
		if pair := s.TLCPPairs[setting.Name]; pair != nil {
			deadlines = append(deadlines, pair.Deadlines(s.Config.ProvinceCode())...)
		}
	}

	return deadlines
}

// HTTPSDeadlines returns the expiry of the HTTPS certificate, if there is one.
func (s *Server) HTTPSDeadlines() []expiry.Deadline {
	if s.httpsReloader == nil {
		return nil
	}

	return []expiry.Deadline{s.httpsReloader.Deadline(s.Config.ProvinceCode())}
}

// An extraListener is an HTTP listener in addition to api.listen.
type extraListener struct {
	net.Listener
	serve func(*httpapi.Server, net.Listener) error
}

// Listen listens on api.listen.
func (s *Server) Listen() (err error) {
	s.listener, err = transport.NetworkOrTCP(s.Network).Listen(s.Config.API.Listen)
	return err
}

// OpenHTTPS reads the HTTPS certificate, if there is one.
func (s *Server) OpenHTTPS() (err error) {
	if tlsSettings := s.Config.API.TLS; tlsSettings != nil {
		s.httpsReloader, err = apitls.Open(apitls.Config{
			CertFile:  tlsSettings.CertificateFile,
			KeyFile:   tlsSettings.KeyFile,
			Protector: s.Protector,
			Logger:    s.Log,
		})
	}

	return err
}

// OpenExtraListeners opens the TLCP files for HTTP, and listens on tlcp.console and api.monitor.
func (s *Server) OpenExtraListeners() (err error) {
	var pairsErr error
	s.TLCPPairs, pairsErr = openTLCPPairs(s.Config, s.Protector, s.Log)
	for _, setting := range s.Config.HTTPTLCPConfigs() {
		if setting.IsListener() && s.TLCPPairs[setting.Name] == nil {
			return pairsErr
		}
	}

	if pairsErr != nil { // this disables only those stores
		s.Log.Error("the store's TLCP files cannot be read", "error", pairsErr)
	}

	listen := func(address string, serve func(*httpapi.Server, net.Listener) error) error {
		l, err := transport.NetworkOrTCP(s.Network).Listen(address)
		if err == nil {
			s.extraListeners = append(s.extraListeners, extraListener{l, serve})
		}

		return err
	}

	if consoleSettings := s.Config.API.Console; consoleSettings != nil {
		tlcpConfig := s.TLCPPairs[config.ConsoleTLCPName].ServerConfig(consoleSettings.RequireClientCertificate)
		err = listen(
			consoleSettings.Listen,
			func(api *httpapi.Server, l net.Listener) error { return api.ServeConsole(l, tlcpConfig) },
		)
	}

	if err != nil {
		return err
	}

	if s.Config.API.Monitor != "" {
		return listen(s.Config.API.Monitor, (*httpapi.Server).ServeMonitor)
	}

	return nil
}

func (s *Server) closeListeners() error {
	for _, extra := range s.extraListeners {
		_ = extra.Close() // Shutdown may have closed it
	}

	if s.listener != nil {
		if err := s.listener.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
	}

	return nil
}

// probePort checks that the server at address accepts a connection and closes it when the client
// sends nothing. It avoids the TLCP handshake, which needs the key server, because restarting the
// node would not bring the key server back.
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
