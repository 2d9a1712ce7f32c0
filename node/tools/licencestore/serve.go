package licencestore

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
)

// NodeConfig returns a node's settings for the store in dir, which serves at url. dialect is
// adapter, gbt36906 or certshare.
func NodeConfig(dir, url, dialect string) []config.Store {
	prefix := map[string]string{
		config.AdapterDialect: "/adapter",
		"gbt36906":            "/license/national",
		"certshare":           "/CertShare",
	}[dialect]
	return []config.Store{{Dialect: dialect, Address: url + prefix, TokenFile: filepath.Join(dir, NodeTokenFile)}}
}

// SetFileVerifier makes a later Handler or Serve check the token files with v, which may be nil.
func (s *Store) SetFileVerifier(v *signedfile.Verifier) { s.fileVerifier = v }

// Handler serves the adapter contract, both dialects of the sharing interface, POST /licences and
// POST /codes. It reads the token files once.
func (s *Store) Handler(log *slog.Logger) (http.Handler, error) {
	isNodeToken, nodeErr := s.newTokenMatcher(NodeTokenFile)
	isAdminToken, adminErr := s.newTokenMatcher(AdminTokenFile)
	if err := errors.Join(nodeErr, adminErr); err != nil {
		return nil, err
	}

	mux := http.NewServeMux()
	mux.Handle("/", sharing.New(sharing.Config{
		Sender: queryHandler{s, log},
		Authenticate: func(token string) (sharing.Client, bool) {
			return sharing.Client{Name: "node"}, isNodeToken(token)
		},
	}))
	mux.Handle("/adapter/", http.StripPrefix("/adapter", adapter.Handler(queryHandler{s, log}, isNodeToken, log)))
	registerAdminRoute := func(pattern string, handle http.HandlerFunc) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if !isAdminToken(access.BearerToken(r.Header.Get("Authorization"))) {
				http.Error(w, "未获得授权 this request requires the token in "+AdminTokenFile, http.StatusUnauthorized)
				return
			}

			handle(w, r)
		})
	}

	registerAdminRoute("POST /codes", queryHandler{s, log}.handleIssueCode)
	registerAdminRoute("POST /licences", func(w http.ResponseWriter, r *http.Request) {
		file, err := io.ReadAll(io.LimitReader(r.Body, MaxFileBytes+1))
		if err != nil {
			http.Error(w, "请求不完整 the request is incomplete", http.StatusBadRequest)
			return
		}

		l, err := s.Add(file)
		if _, refused := trust.AsRefusal(err); refused {
			http.Error(w, "文件不可用 "+err.Error(), http.StatusUnprocessableEntity)
			return
		}

		if err != nil {
			log.Error("adding a licence", "error", err)
			http.Error(w, "数据库故障 database error", http.StatusInternalServerError)
			return
		}

		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(l.Summary()) // the client may have disconnected
	})

	return mux, nil
}

func (s *Store) newTokenMatcher(file string) (func(string) bool, error) {
	path := filepath.Join(s.dir, file)
	expectedToken, err := keyfile.Read(path)
	if err == nil {
		err = s.fileVerifier.CheckCoveredFile(path, expectedToken)
	}

	if err == nil {
		expectedToken, err = keyfile.NewSecretFile(path, s.protector).Decrypt(expectedToken)
	}

	return func(token string) bool {
		return token != "" && subtle.ConstantTimeCompare([]byte(token), bytes.TrimSpace(expectedToken)) == 1
	}, err
}

// Serve serves Handler on l until ctx is done, and waits for the requests in progress. It closes l.
func (s *Store) Serve(ctx context.Context, l net.Listener, log *slog.Logger) error {
	handler, err := s.Handler(log)
	if err != nil {
		return errors.Join(err, l.Close())
	}

	return adapter.Serve(ctx, l, handler, log)
}
