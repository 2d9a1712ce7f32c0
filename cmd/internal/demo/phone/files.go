package phone

import (
	"io/fs"
	"net/http"
	"os"
	"strconv"
)

// A File is one of the user's own files, which the user can revoke in its authority's RoleConsole.
type File struct {
	Name string `json:"name"`
	Desk string `json:"desk"` // the name of that RoleConsole
	Path string `json:"-"`    // read for each request; the server keeps no copy
}

// OpenFiles is like Open, but for a demo on the user's own files, which has no phone. The server's
// URL leads to the console of the first file. files must not be empty, and one console must be
// named "counter".
func OpenFiles(files []File, consoles []RoleConsole) (*Server, error) {
	pages, _ := fs.Sub(staticFiles, "static") // the name is valid
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(pages))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, pages, "files.html")
	})

	mux.Handle("GET /files", jsonHandler(func(*http.Request) (any, error) { return files, nil }))
	mux.Handle("GET /files/{index}", jsonHandler(func(r *http.Request) (any, error) {
		index, err := strconv.Atoi(r.PathValue("index"))
		if err != nil || index < 0 || index >= len(files) {
			return nil, fs.ErrNotExist
		}

		return os.ReadFile(files[index].Path)
	}))

	s := new(Server)
	if err := s.startServing(mux, consoles); err != nil {
		return nil, err
	}

	return s, nil
}
