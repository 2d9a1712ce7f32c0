// Package userfile reads the files that a user names on the command line or in a setting. Such a file may be
// the wrong one, such as a province's whole export, so its size is checked before it is read.
package userfile

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"io"
	"os"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// Limits for the kinds of file that have none of their own.
const (
	MaxSmallBytes = 4 << 20  // an address, a query, a request, a key or certificates
	MaxSheetBytes = 64 << 20 // a spreadsheet that is read whole
)

// A TooLargeError is returned for a file above its limit.
type TooLargeError struct {
	Path  string
	Limit int64
}

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("%s exceeds %d bytes; check that it is the right file", e.Path, e.Limit)
}

// Read returns the content of a file of at most limit bytes.
func Read(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err // the error already names the operation and the path
	}
	defer f.Close()

	return ReadOpen(f, limit)
}

// ReadOpen is Read for a file that the caller has opened.
func ReadOpen(f *os.File, limit int64) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}

	if info.Size() > limit {
		return nil, &TooLargeError{Path: f.Name(), Limit: limit}
	}

	// The size is only a hint: the file may be a pipe, or may still be growing.
	content := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead))
	if _, err := content.ReadFrom(io.LimitReader(f, limit+1)); err != nil {
		return nil, err
	}

	if int64(content.Len()) > limit {
		return nil, &TooLargeError{Path: f.Name(), Limit: limit}
	}

	return content.Bytes(), nil
}

// LimitFor returns the limit for a kind of file that is usually small, but may be very large. That is maxBytes, unless
// the file at path is a regular one whose first 512 bytes fail isOfKind.
func LimitFor(path string, maxBytes int64, isOfKind func(start []byte) bool) int64 {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return maxBytes
	}

	f, err := os.Open(path)
	if err != nil {
		return maxBytes // reading the file reports the error
	}
	defer f.Close()

	start := make([]byte, 512)
	if n, _ := io.ReadFull(f, start); !isOfKind(start[:n]) {
		return MaxSmallBytes
	}

	return maxBytes
}

// StartsWithBrace reports whether start may be the beginning of a JSON object.
func StartsWithBrace(start []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(charset.DecodeBOM(start)), []byte("{"))
}

// ReadText reads a small text file as UTF-8, without a byte order mark. A file that is covered by a signature
// needs Read, because its digest is that of its bytes.
func ReadText(path string) ([]byte, error) {
	content, err := Read(path, MaxSmallBytes)
	return charset.DecodeBOM(content), err
}

// Parse reads a file of at most limit bytes, and parses it as UTF-8 if it has a byte order mark, or else as it
// is. An error names the file.
func Parse[T any](path string, limit int64, parse func([]byte) (T, error)) (v T, err error) {
	content, err := Read(path, limit)
	if err != nil {
		return v, err
	}

	if v, err = parse(charset.DecodeBOM(content)); err != nil {
		return v, fmt.Errorf("reading %s: %w", path, err)
	}

	return v, nil
}

// ParseRoots returns the certificates in the content of a PEM file. ok is false if TLS can use none of them.
func ParseRoots(content []byte) (roots *x509.CertPool, ok bool) {
	roots = x509.NewCertPool()
	return roots, roots.AppendCertsFromPEM(charset.DecodeBOM(content))
}

// ReadRoots returns the certificates in a PEM file, and fails if TLS can use none of them.
func ReadRoots(path string) (*x509.CertPool, error) {
	content, err := Read(path, MaxSmallBytes)
	if err != nil {
		return nil, err
	}

	roots, ok := ParseRoots(content)
	if !ok {
		return nil, fmt.Errorf("%s does not contain a PEM certificate", path)
	}

	return roots, nil
}
