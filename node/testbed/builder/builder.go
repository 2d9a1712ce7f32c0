// Package builder compiles the WebAssembly verifier of the console's offline page on demand. A
// release embeds that file, but a program from `go run` does not, so the demo and the browser tests
// build it when the page is first opened.
//
// It runs the Go tool in the working directory, which must be in a clone of the repository. A node
// never runs a compiler: it only fetches the result from this package over loopback.
package builder

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/server/console"
)

const (
	generatorDir     = "cmd/hutong-wasm/generate"
	generatorPackage = "github.com/hutong-project/hutong/" + generatorDir
)

// Available reports whether the Go tool is installed and the working directory is in a clone. It
// starts no process, because the demo asks before its first verdict.
func Available() bool {
	if _, err := exec.LookPath("go"); err != nil {
		return false
	}

	dir, err := os.Getwd()
	if err != nil {
		return false
	}

	for {
		if _, err := os.Stat(filepath.Join(dir, generatorDir)); err == nil {
			return true
		}

		parent := filepath.Dir(dir)
		if parent == dir {
			return false
		}

		dir = parent
	}
}

// A Builder serves the verifier's files on loopback. It is safe for concurrent use.
type Builder struct {
	port         int
	server       *http.Server
	serveDone    chan struct{}
	ctx          context.Context // cancelled by Close
	cancel       context.CancelFunc
	onBuildError func(error)

	mu    sync.Mutex        // held during a build, so that one runs at a time
	files map[string][]byte // by name; nil until a build succeeds
}

// Open listens on a free port and builds nothing yet. It calls onBuildError when a build for a node
// fails; the next request tries again.
func Open(onBuildError func(error)) (*Builder, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	b := &Builder{port: l.Addr().(*net.TCPAddr).Port, serveDone: make(chan struct{}), onBuildError: onBuildError}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.server = &http.Server{Handler: http.HandlerFunc(b.handleFile), ReadHeaderTimeout: 10 * time.Second}
	go func() {
		defer close(b.serveDone)
		_ = b.server.Serve(l) // returns after Close
	}()

	return b, nil
}

// Port returns the value for console.BuilderPortEnvVar.
func (b *Builder) Port() string { return strconv.Itoa(b.port) }

// Close stops listening, cancels any build in progress and waits for it.
func (b *Builder) Close() error {
	b.cancel()
	err := b.server.Close()
	<-b.serveDone
	b.mu.Lock()
	defer b.mu.Unlock()

	b.files = nil
	return err
}

// Build returns the verifier's files by name, and builds them unless that has been done. The caller
// must not change them.
func (b *Builder) Build() (files map[string][]byte, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.files == nil {
		if b.files, err = runGenerator(b.ctx); err != nil {
			return nil, fmt.Errorf(
				"building the verifier of the offline page, which needs Go and a clone of the repository: %w",
				err,
			)
		}
	}

	return b.files, nil
}

func (b *Builder) handleFile(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/"+console.WasmFile && r.URL.Path != "/"+console.WasmExecFile {
		http.NotFound(w, r)
		return
	}

	files, err := b.Build()
	if err != nil {
		if b.ctx.Err() == nil {
			b.onBuildError(err)
		}

		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}

	_, _ = w.Write(files[r.URL.Path[1:]])
}

// runGenerator builds the verifier's files and returns them by name. It writes nothing into the
// clone.
func runGenerator(ctx context.Context) (map[string][]byte, error) {
	dir, err := os.MkdirTemp("", "hutong-verifier-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	cmd := exec.CommandContext(ctx, "go", "run", generatorPackage, "-fast", "-o", dir)
	cmd.WaitDelay = time.Second // a compiler may outlive the killed command and keep its output open
	if out, err := cmd.CombinedOutput(); err != nil {
		if out = bytes.TrimSpace(out); len(out) > 0 {
			err = fmt.Errorf("%w: %s", err, out)
		}

		return nil, err
	}

	files := map[string][]byte{}
	for _, name := range []string{console.WasmFile, console.WasmExecFile} {
		if files[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return nil, err
		}
	}

	return files, nil
}
