package console

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
	"sync"
)

// VersionHeader names the version of the offline page in the response for each file. During a rolling upgrade, one address serves two
// versions, and the service worker must not store a mix of them.
const VersionHeader = "Hutong-Console"

// addOfflineFiles adds the two files of the offline page that are not plain embedded files.
func (h *Handler) addOfflineFiles() {
	h.files[Path+"patrol/version.js"] = sync.OnceValue(func() file { return newFile(versionScript()) })
	h.files[Path+"patrol/verdict.wasm"] = sync.OnceValue(func() file {
		compressed, _ := static.ReadFile("static/patrol/verdict.wasm.br") // see cmd/hutong-wasm
		return file{brotli: compressed, etag: etagOf(compressed)}
	})
}

// versionScript returns JavaScript that gives the service worker the names of the offline page's files and a digest of their content.
func versionScript() []byte {
	version, files := offlineVersion()
	list, _ := json.Marshal(files) // strings always encode
	return fmt.Appendf(nil, "const version = %q;\nconst files = %s;\n", version, list)
}

// offlineVersion returns a digest of the offline page's files, and their names. It ignores errors because it only touches memory.
var offlineVersion = sync.OnceValues(func() (version string, files []string) {
	digest := sha256.New()
	for _, pattern := range []string{"console.css", "icon.svg", "lib/*.js", "patrol.*", "patrol/*"} {
		names, _ := fs.Glob(static, "static/"+pattern)
		for _, name := range names {
			content, _ := static.ReadFile(name)
			fmt.Fprintf(digest, "%s %x\n", name, sha256.Sum256(content))
			files = append(files, strings.TrimSuffix(strings.TrimPrefix(name, "static/"), ".br"))
		}
	}
	return fmt.Sprintf("%x", digest.Sum(nil)[:8]), files
})
