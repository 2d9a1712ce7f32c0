package console

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"
)

// VersionHeader names the version of the offline page in the response for each file. During a rolling
// upgrade, one address serves two versions, and the service worker must not store a mix of them.
const VersionHeader = "Hutong-Console"

// The files of the offline page that exist only with a verifier, below Path.
const (
	wasmPath     = "patrol/verdict.wasm"
	wasmExecPath = "patrol/" + WasmExecFile
	versionPath  = "patrol/version.js"
)

// An offlinePage is the part of the offline page that depends on the verifier. It never changes.
type offlinePage struct {
	version string           // a digest of all files of the page
	assets  map[string]asset // by URL path; nil without a verifier
}

// embeddedPage has the verifier of this program, if there is one.
var embeddedPage = sync.OnceValue(func() *offlinePage { return newOfflinePage(embeddedWasm, embeddedWasmExec) })

// newOfflinePage ignores errors because it only touches memory.
func newOfflinePage(wasm, wasmExec []byte) *offlinePage {
	digest := sha256.New()
	names := []string{}
	addFile := func(name string, content []byte) {
		fmt.Fprintf(digest, "%s %x\n", name, sha256.Sum256(content))
		names = append(names, name)
	}

	for _, pattern := range []string{"console.css", "icon.svg", "lib/*", "patrol.*", "patrol/*"} {
		matches, _ := fs.Glob(staticFS, "static/"+pattern)
		for _, name := range matches {
			content, _ := staticFS.ReadFile(name)
			addFile(strings.TrimPrefix(name, "static/"), content)
		}
	}

	addFile(wasmPath, wasm)
	addFile(wasmExecPath, wasmExec)
	page := &offlinePage{version: fmt.Sprintf("%x", digest.Sum(nil)[:8])}
	if len(wasm) > 0 {
		namesJSON, _ := json.Marshal(names)
		page.assets = map[string]asset{
			Path + wasmPath:     {brotli: wasm, etag: etagOf(wasm)},
			Path + wasmExecPath: newAsset(wasmExec),
			Path + versionPath: newAsset(fmt.Appendf(nil, "const version = %q;\nconst files = %s;\n",
				page.version, namesJSON)),
		}
	}

	return page
}

// currentOfflinePage returns the offline page as it is now. Its version changes once, when a
// builder delivers the verifier. The service worker never sees the earlier version, because it
// starts from versionPath.
func (h *Handler) currentOfflinePage() *offlinePage {
	if fetched := h.fetchedPage.Load(); fetched != nil {
		return fetched
	}

	return embeddedPage()
}

func needsVerifier(urlPath string) bool {
	return urlPath == Path+wasmPath || urlPath == Path+wasmExecPath || urlPath == Path+versionPath
}

// serveVerifier sends one of the files that need the verifier, or status 404 and the commands that
// build it.
func (h *Handler) serveVerifier(w http.ResponseWriter, r *http.Request) {
	if h.currentOfflinePage().assets == nil {
		if h.builderPort != 0 {
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(buildTimeout + time.Minute))
		}

		if h.fetchVerifier(r.Context()) != nil { // the builder reports its own errors
			http.Error(w, noVerifierMessage, http.StatusNotFound)
			return
		}
	}

	h.sendAsset(w, r, r.URL.Path, h.currentOfflinePage().assets[r.URL.Path])
}
