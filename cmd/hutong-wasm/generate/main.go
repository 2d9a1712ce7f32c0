// Command generate builds hutong-wasm and writes it, with Go's JavaScript support file, into the console. The same source gives the same bytes
// on every machine. With -check it writes nothing and fails if the files are stale.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/andybalholm/brotli"
)

// toolchain is pinned because each release of Go generates other code. The go command downloads it if necessary.
const toolchain = "go1.26.8"

const module = "github.com/hutong-project/hutong"

// inlined lists the packages with the inner loops of signatures and photos. All others are compiled without inlining, which shrinks the
// download.
var inlined = []string{
	"math", "math/bits", "encoding/binary", "image/...", "github.com/makiuchi-d/gozxing/...", "github.com/emmansun/gmsm/internal/sm...",
	module + "/trust/credential/photo", module + "/trust/golomb",
}

func main() {
	check := flag.Bool("check", false, "fail if the generated files are stale")
	flag.Parse()
	log.SetFlags(0)
	if err := run(*check); err != nil {
		log.Fatal(err)
	}
}

func run(check bool) error {
	env, err := goCommand("env", "GOROOT", "GOMOD")
	if err != nil {
		return err
	}
	goroot, gomod, _ := strings.Cut(strings.TrimSpace(env), "\n")
	support, err := os.ReadFile(filepath.Join(goroot, "lib/wasm/wasm_exec.js"))
	if err != nil {
		return err
	}
	program, err := build()
	if err != nil {
		return err
	}
	dir := filepath.Join(filepath.Dir(gomod), "node/console/static/patrol")
	programFile, supportFile := filepath.Join(dir, "verdict.wasm.br"), filepath.Join(dir, "wasm_exec.js")
	switch {
	case holds(programFile, program) && holds(supportFile, support):
		return nil
	case check:
		return errors.New("the console's WebAssembly is stale: run go generate ./cmd/hutong-wasm")
	}
	var packed bytes.Buffer
	w := brotli.NewWriterOptions(&packed, brotli.WriterOptions{Quality: brotli.BestCompression, LGWin: 24})
	_, err = w.Write(program)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	log.Printf("verdict.wasm: %d bytes, %d compressed", len(program), packed.Len())
	return errors.Join(os.WriteFile(programFile, packed.Bytes(), 0o644), os.WriteFile(supportFile, support, 0o644))
}

func build() ([]byte, error) {
	dir, err := os.MkdirTemp("", "hutong-wasm")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	out := filepath.Join(dir, "verdict.wasm")
	args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w -buildid=", "-o", out, "-gcflags=all=-l"}
	for _, pattern := range inlined {
		args = append(args, "-gcflags="+pattern+"=")
	}
	if _, err := goCommand(append(args, module+"/cmd/hutong-wasm")...); err != nil {
		return nil, err
	}
	return os.ReadFile(out)
}

// holds reports whether a file has the given content, after decompression.
func holds(file string, want []byte) bool {
	got, err := os.ReadFile(file)
	if err == nil && filepath.Ext(file) == ".br" {
		got, err = io.ReadAll(brotli.NewReader(bytes.NewReader(got)))
	}
	return err == nil && bytes.Equal(got, want)
}

// goCommand runs go without the environment variables that would change the program.
func goCommand(args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), "GOTOOLCHAIN="+toolchain, "GOROOT=", "GOOS=js", "GOARCH=wasm", "CGO_ENABLED=0",
		"GOFLAGS=-mod=readonly", "GOWORK=off", "GOWASM=", "GOEXPERIMENT=", "GOFIPS140=off")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("running go %s: %w", args[0], err)
	}
	return string(out), nil
}
