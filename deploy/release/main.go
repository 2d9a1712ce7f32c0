// Command release writes the licence notices, the software bill of materials, and for Linux the
// packages and the image, next to one binary. It writes nothing if a linked module's licence is
// missing, unknown or not allowed. build.sh runs it in the root of the source tree. It is a
// separate module, so that its libraries cannot change the versions in the program.
package main

import (
	"bytes"
	"errors"
	"flag"
	"io"
	"log"
	"os"
	"strings"
	"time"
)

// A build is a binary and the facts that its packages state.
type build struct {
	binary, version string
	jar             string       // the path of hutong-client.jar; if it is empty, the packages have no JDBC reader
	os, arch        string       // as in GOOS and GOARCH
	commitTime      time.Time    // the only time that appears in any output
	components      []*component // see listComponents
}

func main() {
	var b build
	flag.StringVar(&b.binary, "binary", "",
		"path of the hutong binary; for Linux, hutong-sdf must have the same path, followed by -sdf")
	flag.StringVar(&b.jar, "jar", "", "path of hutong-client.jar; without it, the packages have no JDBC reader")
	flag.StringVar(&b.os, "os", "linux", "operating system of the binary, as in GOOS")
	flag.StringVar(&b.version, "version", "", "version of the binary")
	flag.StringVar(&b.arch, "arch", "", "architecture of the binary, as in GOARCH")
	seconds := flag.Int64("time", 0, "Unix time of the commit that the binary was built from")
	flag.Parse()
	b.commitTime = time.Unix(*seconds, 0).UTC()
	if err := b.run(); err != nil {
		log.Fatal(err)
	}
}

func (b build) run() (err error) {
	if b.components, err = b.listComponents(); err != nil {
		return err
	}

	if err := os.WriteFile(b.noticesFile(), b.notices(), 0o644); err != nil {
		return err
	}

	if err := writeFile(b.stem()+".cdx.json", b.writeSBOM); err != nil {
		return err
	}

	if !b.runsNodes() {
		return nil
	}

	return errors.Join(writeFile(b.stem()+".image.tar.gz", b.writeImage), b.writePackages())
}

// runsNodes reports whether the build is for servers. Only those get hutong-sdf, packages and an image.
func (b build) runsNodes() bool { return b.os == "linux" }

// programs returns the paths of the build's binaries.
func (b build) programs() []string {
	if !b.runsNodes() {
		return []string{b.binary}
	}

	return []string{b.binary, b.binary + "-sdf"}
}

// stem returns the path that the names of the output files start with.
func (b build) stem() string { return strings.TrimSuffix(b.binary, ".exe") }

func (b build) noticesFile() string { return b.stem() + ".notices.txt" }

func writeFile(path string, writeContent func(io.Writer) error) error {
	var data bytes.Buffer
	if err := writeContent(&data); err != nil {
		return err
	}

	return os.WriteFile(path, data.Bytes(), 0o644)
}
