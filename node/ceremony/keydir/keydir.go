// Package keydir keeps the files of a role (coordinator, province, authority) in one folder that its owner alone can
// read: JSON that people can read, envelopes as carried, certificates.
//
// It promises that a file is replaced whole or not at all, that what is new has mode 0600 (folders 0700), that
// what is replaced keeps its owner and mode, and that everything is read with a size limit and strictly. Private keys and their files are package keyfile's.
package keydir

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"

	"github.com/hutong-project/hutong/node/atomicfile"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// MaxBytes bounds every file of a folder: an enveloped trust list is the largest of them.
const MaxBytes = 32 << 20

// ErrNotEmpty is returned when a folder to be created has files already.
var ErrNotEmpty = errors.New("it has files already; name a new folder")

// Create makes dir and its subfolders, all of mode 0700. A folder that has files already is refused: nothing is ever
// made over what is there.
func Create(dir string, subfolders ...string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("creating folder %s: %w", dir, err)
	}
	if len(entries) > 0 {
		return fmt.Errorf("creating folder %s: %w", dir, ErrNotEmpty)
	}
	for _, sub := range append([]string{"."}, subfolders...) {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o700); err != nil {
			return fmt.Errorf("creating a folder: %w", err)
		}
	}
	return nil
}

// Exists reports whether there is a file at path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Read returns the content of the file at path.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err // the text names operation and path
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("reading %s: over %d bytes", path, MaxBytes)
	}
	return data, nil
}

// Write replaces the file at path, or makes it: a reader sees the old content or the new one, also after a crash. Owner and
// mode stay as they are. More than MaxBytes is refused, which Read would refuse.
func Write(path string, data []byte) error {
	return atomicfile.Replace(path, data, func(path string) error {
		_, err := Read(path)
		return err
	})
}

// ReadJSON reads the file at path into v, strictly.
func ReadJSON(path string, v any) error {
	_, err := Parse(path, func(data []byte) (any, error) { return nil, strictjson.Unmarshal(data, v) })
	return err
}

// WriteJSON writes v, which points to a struct, to the file at path, one member a line. What ReadJSON would refuse is refused.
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

// Remedy adds to the error about a file of a folder what its owner can do. create is the command that makes such a folder, where the lack of
// that file means that there is none yet; else empty. What it returns is no refusal: nobody but the owner wrote the file.
func Remedy(err error, create string) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return err
	case errors.Is(err, fs.ErrNotExist) && create != "":
		return fmt.Errorf("%w; make the folder with `%s`", err, create)
	}
	return fmt.Errorf("%v; put that file back from a copy of the folder", err)
}

// Remove removes the file at path, which need not be there.
func Remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.SyncFolder(filepath.Dir(path))
}

// Parse reads the file at path and parses it. An error names the file.
func Parse[T any](path string, parse func([]byte) (T, error)) (v T, err error) {
	data, err := Read(path)
	if err != nil {
		return v, err
	}
	if v, err = parse(data); err != nil {
		return v, fmt.Errorf("reading %s: %w", path, err)
	}
	return v, nil
}

// WriteCertificate writes a DER certificate to path as PEM.
func WriteCertificate(path string, der []byte) error {
	return Write(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// NewKey generates an SM2 key and saves it at path, encrypted with passphrase. It fails if the file exists.
func NewKey(path string, passphrase []byte) (*sm2sig.PrivateKey, error) {
	key, err := sm2sig.Generate(nil)
	if err != nil {
		return nil, err
	}
	return key, keyfile.SaveSM2(path, key, passphrase)
}

// UnusedName returns the first name that does not exist in dir. It formats the numbers from, from+1, … with format.
func UnusedName(dir, format string, from int) string {
	for i := from; ; i++ {
		if name := fmt.Sprintf(format, i); !Exists(filepath.Join(dir, name)) {
			return name
		}
	}
}
