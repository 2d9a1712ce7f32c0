// Package release holds the version of this build, and verifies that downloaded files belong to a
// release.
//
// A release has a file of SM3 checksums, SM3SUMS, in the format of `openssl dgst -sm3 -r`, and an
// SM2 signature over that file. Verify checks the signature and then requires a matching checksum
// for every other file in the directory, so that an added file is detected just as a changed file
// is. The caller supplies the public key, and must have obtained it through a different channel
// from the files.
package release

import (
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// These variables are changed only by the linker (deploy/release/build.sh).
var (
	// Version is the release that this source code belongs to or is leading up to, in Semantic
	// Versioning 2.0.0 format.
	Version = "1.4.0"
	// Commit is empty unless the program was built for a release.
	Commit string
)

const (
	sumsFile      = "SM3SUMS"
	signatureFile = "SM3SUMS.sig"
	maxSumsBytes  = 64 << 10
)

// sumLinePattern matches a line of `openssl dgst -sm3 -r`.
var sumLinePattern = regexp.MustCompile(`^([0-9a-f]{64}) \*(\w[\w.~+-]*)\n$`)

// ParseKey parses a PEM-encoded SM2 public key.
func ParseKey(data []byte) (*sm2sig.PublicKey, error) {
	block, _ := pem.Decode(data)
	if block == nil || block.Type != "PUBLIC KEY" {
		return nil, errors.New("not a PEM-encoded public key")
	}

	return sm2sig.ParsePublicKey(block.Bytes)
}

// Verify checks that key signed the checksums in dir, and that they cover every other file there.
// It returns the names of those files. dir may contain just a part of the release. A failed check
// is a *trust.Refusal; other errors come from reading.
func Verify(dir fs.FS, key *sm2sig.PublicKey) (names []string, err error) {
	entries, err := fs.ReadDir(dir, ".")
	if err != nil {
		return nil, err
	}

	for _, e := range entries {
		if !e.Type().IsRegular() { // Check this before opening any file, because opening a pipe would block.
			return nil, trust.Refuse(trust.Malformed,
				"%q is not a regular file; keep the release in a directory of its own", e.Name())
		}

		if e.Name() != sumsFile && e.Name() != signatureFile {
			names = append(names, e.Name())
		}
	}

	sums, err := readSignedSums(dir, key)
	if err != nil {
		return nil, err
	}

	if len(names) == 0 {
		return nil, trust.Refuse(trust.Incomplete, "the directory contains the checksums but no files to verify")
	}

	for _, name := range names {
		want, listed := sums[name]
		if !listed {
			return nil, trust.Refuse(trust.DigestMismatch, "%q is not part of the release; remove it", name)
		}

		got, err := hashFile(dir, name)
		if err != nil {
			return nil, err
		}

		if got != want {
			return nil, trust.Refuse(trust.DigestMismatch, "%s has been modified or is corrupt; do not install it",
				name)
		}
	}

	return names, nil
}

// FindFileName returns the file name under which content is listed in the checksums in dir, which
// must be signed by key. It returns the same kinds of error as Verify.
func FindFileName(dir fs.FS, key *sm2sig.PublicKey, content []byte) (string, error) {
	sums, err := readSignedSums(dir, key)
	if err != nil {
		return "", err
	}

	sum := sm3.Sum(content)
	for name, listedSum := range sums {
		if listedSum == hex.EncodeToString(sum[:]) {
			return name, nil
		}
	}

	return "", trust.Refuse(trust.DigestMismatch, "the program is not part of the release")
}

func readSignedSums(dir fs.FS, key *sm2sig.PublicKey) (map[string]string, error) {
	sums, err := readSmallFile(dir, sumsFile)
	if err != nil {
		return nil, err
	}

	signature, err := readSmallFile(dir, signatureFile)
	if err != nil {
		return nil, err
	}

	if !key.Verify(sums, signature) {
		return nil, trust.Refuse(trust.BadSignature,
			"the checksums were not signed by this key; do not install anything from the directory")
	}

	return parseSums(string(sums))
}

// parseSums maps file names to hexadecimal digests.
func parseSums(text string) (map[string]string, error) {
	sums := map[string]string{}
	for line := range strings.Lines(text) {
		m := sumLinePattern.FindStringSubmatch(line)
		if m == nil || sums[m[2]] != "" {
			return nil, trust.Refuse(trust.Malformed, "line %d of the checksums is malformed or repeats a name",
				len(sums)+1)
		}

		sums[m[2]] = m[1]
	}

	return sums, nil
}

func readSmallFile(dir fs.FS, name string) ([]byte, error) {
	f, err := dir.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	data, err := io.ReadAll(io.LimitReader(f, maxSumsBytes+1))
	if len(data) > maxSumsBytes {
		return nil, trust.Refuse(trust.TooLarge, "%s exceeds %d bytes", name, maxSumsBytes)
	}

	return data, err
}

func hashFile(dir fs.FS, name string) (string, error) {
	f, err := dir.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()

	h := sm3.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", fmt.Errorf("reading %s: %w", name, err)
	}

	return hex.EncodeToString(h.Sum(nil)), nil
}
