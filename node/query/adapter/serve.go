package adapter

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const (
	maxRequest  = 64 << 10 // bytes
	httpTimeout = 30 * time.Second
)

// Handler serves a at /resolve, /find and /copy, to callers whose bearer token isNode accepts. It
// logs a's errors, which must therefore contain no personal data.
func Handler(a Adapter, isNode func(token string) bool, log *slog.Logger) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST /resolve", serving(a.Resolve, log))
	mux.Handle("POST /find", serving(a.Find, log))
	mux.Handle("POST /copy", serving(a.Copy, log))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isNode(access.BearerToken(r.Header.Get("Authorization"))) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}

		mux.ServeHTTP(w, r)
	})
}

func serving[R, A any](call func(context.Context, R) (A, error), log *slog.Logger) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var request R
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
		if err != nil || strictjson.Unmarshal(body, &request) != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}

		answer, err := call(r.Context(), request)
		status := http.StatusServiceUnavailable
		switch {
		case err == nil:
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(answer) // the node may have left
			return
		case errors.Is(err, ErrNotOffered):
			w.WriteHeader(http.StatusNotImplemented)
			return
		case errors.Is(err, ErrRefused):
			status = http.StatusForbidden
		case errors.Is(err, ErrBadAnswer):
			status = http.StatusBadGateway
		}

		log.Warn("a call to the licence store failed", "operation", r.URL.Path, "error", err)
		w.WriteHeader(status)
	}
}

// Serve serves h on l until ctx ends, and waits for the requests in progress. It closes l.
func Serve(ctx context.Context, l net.Listener, h http.Handler, log *slog.Logger) (err error) {
	server := &http.Server{
		Handler:        h,
		ReadTimeout:    httpTimeout,
		WriteTimeout:   httpTimeout,
		IdleTimeout:    5 * time.Minute,
		MaxHeaderBytes: 16 << 10,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		ConnContext:    tlcp.NewContext,
	}
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()

	log.Info("serving", "address", l.Addr().String())
	err = server.Serve(l)
	if ctx.Err() != nil {
		err = nil
	}

	return errors.Join(err, server.Shutdown(context.WithoutCancel(ctx))) // httpTimeout bounds it
}
