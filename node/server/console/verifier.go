package console

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"
)

// The verifier is the verdict code of the offline page. It has these two files, which
// cmd/hutong-wasm/generate builds.
const (
	WasmFile     = "verdict.wasm.br" // WebAssembly, compressed with Brotli
	WasmExecFile = "wasm_exec.js"    // from the release of Go that compiled the program
)

// BuilderPortEnvVar is the environment variable in which the demo tells its nodes the port of its
// builder.
const BuilderPortEnvVar = "HUTONG_DEMO_BUILDER"

const (
	buildTimeout      = 10 * time.Minute // allows for an empty build cache on a slow laptop
	maxBuiltFileBytes = 32 << 20         // the program is about 3 MB
)

// noVerifierMessage is the response for the verifier's files if there are none. It is for
// operators; patrol/main.js has the message for clerks.
const noVerifierMessage = "本程序不含离线核验程序。This build has no offline verifier.\n" +
	"go generate ./cmd/hutong-wasm\ngo build -tags verifier ./cmd/hutong"

// hideOfflineLinks keeps the check page from offering the offline page. The page cannot ask for the
// verifier to find out, because in the demo that request starts a build.
func (h *Handler) hideOfflineLinks() {
	const stylesheet = "check/check.css"
	h.assetLoaders[Path+stylesheet] = sync.OnceValue(func() asset {
		content, _ := staticFS.ReadFile("static/" + stylesheet) // reading an embedded file cannot fail
		return newAsset(append(content, `a[href="patrol.html"] { display: none !important; }`+"\n"...))
	})
}

// HasOfflineVerifier reports whether this program contains the verifier.
func HasOfflineVerifier() bool { return len(embeddedWasm) > 0 }

// fetchVerifier gets the verifier from the builder, and waits while it is built.
func (h *Handler) fetchVerifier(ctx context.Context) error {
	if h.builderPort == 0 {
		return errors.ErrUnsupported
	}

	ctx, cancel := context.WithTimeout(ctx, buildTimeout)
	defer cancel()

	wasm, err := h.fetchBuiltFile(ctx, WasmFile)
	if err != nil {
		return err
	}

	wasmExec, err := h.fetchBuiltFile(ctx, WasmExecFile)
	if err == nil {
		h.fetchedPage.Store(newOfflinePage(wasm, wasmExec))
	}

	return err
}

func (h *Handler) fetchBuiltFile(ctx context.Context, name string) ([]byte, error) {
	request, err := http.NewRequestWithContext(
		ctx,
		http.MethodGet,
		fmt.Sprintf("http://127.0.0.1:%d/%s", h.builderPort, name),
		nil,
	)
	if err != nil {
		return nil, err
	}

	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}

	return io.ReadAll(http.MaxBytesReader(nil, response.Body, maxBuiltFileBytes))
}
