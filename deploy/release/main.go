// Command release writes the packages, the image and the list of parts for one binary, next to that binary. build.sh runs it in the root
// of the source tree. It is a separate module, so that its libraries cannot change the versions in the program.
package main

import (
	"bytes"
	"errors"
	"flag"
	"io"
	"log"
	"os"
	"time"
)

// A build is a binary and the facts that its packages state.
type build struct {
	binary, version string
	arch            string    // as in GOARCH
	time            time.Time // of the commit; no output contains another time
}

func main() {
	var b build
	flag.StringVar(&b.binary, "binary", "", "the program")
	flag.StringVar(&b.version, "version", "", "its version")
	flag.StringVar(&b.arch, "arch", "", "its GOARCH")
	seconds := flag.Int64("time", 0, "Unix time of its commit")
	flag.Parse()
	b.time = time.Unix(*seconds, 0).UTC()
	err := errors.Join(write(b.binary+".cdx.json", b.parts), write(b.binary+".image.tar.gz", b.image), b.packages())
	if err != nil {
		log.Fatal(err)
	}
}

func write(path string, content func(io.Writer) error) error {
	var data bytes.Buffer
	if err := content(&data); err != nil {
		return err
	}
	return os.WriteFile(path, data.Bytes(), 0o644)
}
