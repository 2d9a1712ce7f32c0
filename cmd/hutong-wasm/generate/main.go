// Command generate compiles hutong-wasm and writes it, with Go's JavaScript support file, into the
// console's directory, from where the build tag "verifier" embeds both. The same source and Go
// release produce the same bytes on every machine, so a release stays reproducible.
package main

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/andybalholm/brotli"
)

const module = "github.com/hutong-project/hutong"

// inlinedPackages lists the packages that contain the inner loops of signature and photo
// processing. All other packages are compiled without inlining, which shrinks the download.
var inlinedPackages = []string{
	"math",
	"math/bits",
	"encoding/binary",
	"image/...",
	"github.com/makiuchi-d/gozxing/...",
	"github.com/emmansun/gmsm/internal/sm...",
	module + "/trust/credential/photo",
	module + "/trust/offline/pack/golomb",
}

func main() {
	dir := flag.String("o", "", "output directory (default: node/server/console/built)")
	fast := flag.Bool("fast", false, "compress less, for use on this machine")
	flag.Parse()
	log.SetFlags(0)
	if err := run(*dir, *fast); err != nil {
		log.Fatal(err)
	}
}

func run(dir string, fast bool) error {
	env, err := runGo("env", "GOROOT", "GOMOD")
	if err != nil {
		return err
	}

	goroot, gomod, _ := strings.Cut(strings.TrimSpace(env), "\n")
	supportJS, err := os.ReadFile(filepath.Join(goroot, "lib/wasm/wasm_exec.js"))
	if err != nil {
		return err
	}

	program, err := buildWasm()
	if err != nil {
		return err
	}

	options := brotli.WriterOptions{Quality: brotli.BestCompression, LGWin: 24}
	if fast {
		options.Quality = 4
	}

	var compressed bytes.Buffer
	w := brotli.NewWriterOptions(&compressed, options)
	_, err = w.Write(program)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}

	log.Printf("verdict.wasm: %d bytes, %d compressed", len(program), compressed.Len())
	dir = cmp.Or(dir, filepath.Join(filepath.Dir(gomod), "node/server/console/built"))
	return errors.Join(os.MkdirAll(dir, 0o755),
		os.WriteFile(filepath.Join(dir, "verdict.wasm.br"), compressed.Bytes(), 0o644),
		os.WriteFile(filepath.Join(dir, "wasm_exec.js"), supportJS, 0o644))
}

func buildWasm() ([]byte, error) {
	dir, err := os.MkdirTemp("", "hutong-wasm")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	out := filepath.Join(dir, "verdict.wasm")
	args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w -buildid=", "-o", out, "-gcflags=all=-l"}
	for _, pattern := range inlinedPackages {
		args = append(args, "-gcflags="+pattern+"=")
	}

	if _, err := runGo(append(args, module+"/cmd/hutong-wasm")...); err != nil {
		return nil, err
	}

	return os.ReadFile(out)
}

// runGo runs go without the environment variables that would change the program.
func runGo(args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), "GOOS=js", "GOARCH=wasm", "CGO_ENABLED=0",
		"GOFLAGS=-mod=readonly", "GOWORK=off", "GOWASM=", "GOEXPERIMENT=", "GOFIPS140=off")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("running go %s: %w", args[0], err)
	}

	return string(out), nil
}
