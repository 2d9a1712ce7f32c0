// Package console serves the web console, the pages with which clerks, issuing authorities and
// operators use a node from a browser. They are static HTML, CSS and ES modules that are embedded
// in the binary, so a node needs no web server beside it.
//
// The pages use only the public HTTP API, and the package has no access to the node's state. It does no
// access control: the files hold no secrets, and the API checks every call that a page makes.
package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/server/negotiate"
)

// Path is the URL path of the console.
const Path = "/console/"

// ContentSecurityPolicy is the Content-Security-Policy of every response.
const ContentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; connect-src 'self'; " +
	"frame-src blob:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

//go:embed static
var staticFS embed.FS

// mediaTypes replaces package mime, whose answers depend on the host. Files with other extensions
// are not served.
var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".json": "application/json",
	".svg":  "image/svg+xml",
	".png":  "image/png",
}

// An asset is an embedded file that is ready to be sent.
type asset struct {
	content, gzipped []byte
	etag             string
}

// A Handler serves the files below Path. It is safe for concurrent use.
type Handler struct {
	assetLoaders map[string]func() asset // by URL path; each file is compressed once, at its first request
}

// New returns a handler for the embedded files.
func New() *Handler {
	h := &Handler{assetLoaders: map[string]func() asset{}}

	// Reading an embedded file system cannot fail.
	_ = fs.WalkDir(staticFS, "static", func(name string, _ fs.DirEntry, _ error) error {
		if mediaTypes[path.Ext(name)] != "" {
			h.assetLoaders[Path+strings.TrimPrefix(name, "static/")] = sync.OnceValue(
				func() asset { return loadAsset(name) },
			)
		}

		return nil
	})

	return h
}

// loadAsset reads and compresses an embedded file. It ignores errors because it only touches
// memory.
func loadAsset(name string) asset {
	content, _ := staticFS.ReadFile(name)
	return newAsset(content)
}

func newAsset(content []byte) asset {
	var gzipped bytes.Buffer
	w, _ := gzip.NewWriterLevel(&gzipped, gzip.BestCompression)
	_, _ = w.Write(content)
	_ = w.Close()
	sum := sha256.Sum256(content)
	return asset{content: content, gzipped: gzipped.Bytes(), etag: fmt.Sprintf(`W/"%x"`, sum[:8])}
}

// ServeHTTP sends a file. Browsers must revalidate their copies, so they load the new pages after
// an upgrade.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	setCommonHeaders(w.Header())
	urlPath := r.URL.Path
	if urlPath == Path {
		urlPath += "check.html"
	}

	load, ok := h.assetLoaders[urlPath]
	if !ok {
		http.Error(w, "没有这个页面。No such page.", http.StatusNotFound)
		return
	}

	a := load()
	w.Header().Set("Content-Type", mediaTypes[path.Ext(urlPath)])
	w.Header().Set("ETag", a.etag)
	w.Header().Set("Vary", "Accept-Encoding")
	body := a.content
	if negotiate.AcceptsEncoding(r, "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		body = a.gzipped
	}

	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

// ServeForbidden sends status 403 and a page that tells the user whom to ask for access. The page
// needs no other file.
func (h *Handler) ServeForbidden(w http.ResponseWriter) {
	setCommonHeaders(w.Header())
	w.Header().Set("Content-Type", mediaTypes[".html"])
	w.WriteHeader(http.StatusForbidden)
	_, _ = w.Write(h.assetLoaders[Path+"forbidden.html"]().content)
}

// setCommonHeaders sets the headers that every response has.
func setCommonHeaders(h http.Header) {
	h.Set("Content-Security-Policy", ContentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-cache")
}
