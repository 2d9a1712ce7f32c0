// Package keydir reads and writes a key directory: the directory in which a coordinator, a province
// or an authority keeps its private keys, together with its state as JSON, its certificates and the
// documents that it has signed.
//
// Commands change such a directory step by step and may be interrupted or run concurrently. Files
// are therefore replaced atomically, and Lock serializes commands so that no number is assigned
// twice. Only the owner may read the directory: new files have mode 0600 and new directories 0700,
// and a replaced file keeps its owner and mode. Reads are limited in size, and JSON is parsed
// strictly. Package keyfile defines the format of the private keys.
package keydir

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// MaxFileBytes bounds every file in a key directory. The largest are a trust list in its envelope,
// which has up to 192 MiB, and its indented draft.
const MaxFileBytes = 384 << 20

// ErrNotEmpty is returned when the directory to create already has files.
var ErrNotEmpty = errors.New("the directory is not empty; choose a new directory")

// Create creates dir and its subdirectories with mode 0700. It returns ErrNotEmpty if dir has files.
func Create(dir string, subdirs ...string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("creating directory %s: %w", dir, err)
	}

	if len(entries) > 0 {
		return fmt.Errorf("creating directory %s: %w", dir, ErrNotEmpty)
	}

	for _, sub := range append([]string{"."}, subdirs...) {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o700); err != nil {
			return fmt.Errorf("creating a directory: %w", err)
		}
	}

	return nil
}

// Exists reports whether there is a file at path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// ReadFile returns the content of a file in a key directory. A file that a user names has a lower limit, unless
// it may hold a trust list.
func ReadFile(path string) ([]byte, error) { return userfile.Read(path, MaxFileBytes) }

// WriteFile atomically creates or replaces the file at path, keeping its owner and mode. It rejects
// more than MaxFileBytes.
func WriteFile(path string, data []byte) error {
	return atomicfile.Replace(path, data, func(path string) error {
		_, err := ReadFile(path)
		return err
	})
}

// ReadJSON reads the file at path into v, strictly.
func ReadJSON(path string, v any) error {
	_, err := ParseFile(path, func(data []byte) (any, error) { return nil, strictjson.Unmarshal(data, v) })
	return err
}

// WriteJSON writes the struct v to path, one field per line. It rejects anything that ReadJSON
// would reject.
func WriteJSON(path string, v any) error {
	compact, err := strictjson.Marshal(v)
	if err != nil {
		return err
	}

	var text bytes.Buffer
	if err := json.Indent(&text, compact, "", "  "); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}

	text.WriteByte('\n')
	return atomicfile.Replace(path, text.Bytes(), func(path string) error {
		return ReadJSON(path, reflect.New(reflect.Indirect(reflect.ValueOf(v)).Type()).Interface())
	})
}

// WithRemedy adds advice to an error about a file in a key directory. If a missing file means that
// the directory does not exist yet, createCommand is the command that creates the directory;
// otherwise createCommand is empty. The result is never a trust.Refusal, because the directory's
// owner wrote the file.
func WithRemedy(err error, createCommand string) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return err
	case trust.IsUnsupportedVersion(err): // the file is intact, and the error already includes the remedy
		return errors.New(err.Error())
	case errors.Is(err, fs.ErrNotExist) && createCommand != "":
		return fmt.Errorf("%w; run the command in the key directory or pass --dir; if there is no key directory yet, create it with `%s`",
			err, createCommand)
	}

	return fmt.Errorf("%v; restore that file from a copy of the key directory", err)
}

// RemoveFile durably removes the file at path. A missing file is not an error.
func RemoveFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	return atomicfile.SyncDir(filepath.Dir(path))
}

// ParseFile is like ReadFile, but also parses the file. An error names the file.
func ParseFile[T any](path string, parse func([]byte) (T, error)) (T, error) {
	return userfile.Parse(path, MaxFileBytes, parse)
}

// WriteCertificate writes a DER certificate to path as PEM.
func WriteCertificate(path string, der []byte) error {
	return WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// CreateKeyFile generates an SM2 key and saves it at path, protected by protector. It fails if the
// file exists.
func CreateKeyFile(path string, role keyclient.Role, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	key, file, err := protector.GenerateKey(role, path)
	if err != nil {
		return nil, err
	}

	return key, keyfile.WriteNew(path, file)
}

// UnusedName returns the first name that does not exist in dir. It formats the numbers start,
// start+1, … with format.
func UnusedName(dir, format string, start int) string {
	for i := start; ; i++ {
		if name := fmt.Sprintf(format, i); !Exists(filepath.Join(dir, name)) {
			return name
		}
	}
}
