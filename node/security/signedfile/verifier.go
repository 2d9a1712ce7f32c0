package signedfile

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Config describes the main file of a service, usually its configuration.
type Config struct {
	Path, Subject string
	Text          []byte // the content that the service uses
	Pin           string // if empty, the key in Serials is trusted, or else the file's own
	Serials       string // the file that remembers the key and the highest accepted serials
}

// A Verifier checks the files of one service. A nil Verifier accepts everything. It is safe for
// concurrent use.
type Verifier struct {
	cfg Config
	pin Pin

	mu      sync.Mutex // also orders the writes of cfg.Serials
	seen    serials
	stored  bool // cfg.Serials existed for this key
	durable bool // Remember was called
}

type serials struct {
	Key   trust.KeyID `json:"key"`
	Files []serial    `json:"files"`
}

type serial struct {
	Subject string `json:"subject"`
	Serial  uint64 `json:"serial"`
}

// Open checks the main file like Check, and writes nothing. It returns nil if there is no pin, no
// signature and no file of serials.
func Open(cfg Config) (*Verifier, error) {
	pin, err := ParsePin(cfg.Pin)
	if err != nil {
		return nil, err
	}

	if _, err := os.Lstat(cfg.Serials); err != nil && cfg.Pin == "" && !IsSigned(cfg.Text) {
		return nil, nil
	}

	s, err := Parse(cfg.Path, cfg.Text)
	if err != nil {
		return nil, err
	}

	v := &Verifier{cfg: cfg, pin: pin}
	if v.seen, err = readSerials(cfg.Serials); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading %s: %w", cfg.Serials, err)
	}

	switch {
	case cfg.Pin != "" && pin.Key != v.seen.Key: // a new key starts new serials
		v.seen = serials{Key: pin.Key}
	case v.seen.Key.IsZero():
		v.seen.Key = s.Key.ID()
	default:
		v.stored = true
	}

	if pin.Subject != "" && pin.Subject != cfg.Subject {
		return nil, otherSubject(cfg.Path, cfg.Subject, pin.Subject)
	}

	if err := v.Check(cfg.Path, cfg.Subject, cfg.Text); err != nil {
		return nil, err
	}

	return v, nil
}

// Key returns the id of the trusted key. v must not be nil.
func (v *Verifier) Key() trust.KeyID { return v.seen.Key }

// Enforce prepares v for a running service: it requires a pin and calls Remember. Without a pin,
// whoever can write the files could also switch the checks off.
func (v *Verifier) Enforce(log *slog.Logger) error {
	if v == nil {
		return nil
	}

	if v.cfg.Pin == "" {
		return trust.Refuse(
			trust.NotPinned,
			"%s is signed, so the service needs %s; `hutong province pack` prints its value",
			v.cfg.Path, PinVariable,
		)
	}

	if !v.stored {
		log.Warn(
			"no earlier serials of the signed files are known; this is expected only at the first start with a key",
			"file", v.cfg.Serials,
		)
	}

	return v.Remember()
}

// Remember stores the accepted serials, now and before each later acceptance. v must not be nil.
func (v *Verifier) Remember() error {
	v.mu.Lock()
	defer v.mu.Unlock()

	v.durable = true
	return v.store(v.seen.Files)
}

// Check verifies text, which the caller has read from path, and the files that its statement
// covers. Each refusal names the file: Unsigned, BadSignature, UnknownKey, NotPinned (another
// subject), Rollback.
func (v *Verifier) Check(path, subject string, text []byte) error {
	if v == nil {
		return nil
	}

	_, err := v.check(path, subject, text)
	return err
}

// CheckCovered verifies content, which the caller has read from path, against the current signature
// of the main file.
func (v *Verifier) CheckCovered(path string, content []byte) error {
	if v == nil {
		return nil
	}

	text, err := read(v.cfg.Path)
	if err != nil {
		return err
	}

	s, err := v.check(v.cfg.Path, v.cfg.Subject, text)
	if err != nil {
		return err
	}

	for _, f := range s.Files {
		if resolve(filepath.Dir(v.cfg.Path), f.Path) == resolve("", path) && f.Digest == sm3.Sum(content) {
			return nil
		}
	}

	return changed(path)
}

func (v *Verifier) check(path, subject string, text []byte) (*Statement, error) {
	s, err := Parse(path, text)
	switch {
	case err != nil:
		return nil, err
	case s.Key.ID() != v.Key():
		return nil, trust.Refuse(trust.UnknownKey, "%s is signed by key %s, want %s",
			path, s.Key.ID().Short(), v.Key().Short())
	case s.Subject != subject:
		return nil, otherSubject(path, s.Subject, subject)
	}

	for _, f := range s.Files {
		name := resolve(filepath.Dir(path), f.Path)
		if content, err := read(name); err != nil {
			return nil, err
		} else if sm3.Sum(content) != f.Digest {
			return nil, changed(name)
		}
	}

	for _, required := range s.Required {
		name := resolve(filepath.Dir(path), required)
		if _, err := os.Stat(name); err != nil {
			return nil, trust.Refuse(trust.BadSignature, "%s was removed after %s was signed; install the bundle again",
				name, path)
		}
	}

	return s, v.advance(path, serial{s.Subject, s.Serial})
}

func otherSubject(path, got, want string) error {
	return trust.Refuse(trust.NotPinned, "%s is the file of %.100q, want that of %.100q", path, got, want)
}

func (v *Verifier) advance(path string, next serial) error {
	v.mu.Lock()
	defer v.mu.Unlock()

	files := slices.Clone(v.seen.Files)
	i := slices.IndexFunc(files, func(s serial) bool { return s.Subject == next.Subject })
	if i < 0 {
		i = len(files)
		files = append(files, next)
	}

	if least := max(files[i].Serial, v.pin.Serial); next.Serial < least {
		return trust.Refuse(trust.Rollback, "%s is an older version: it has serial %d, want at least %d",
			path, next.Serial, least)
	}

	files[i] = next
	if v.durable {
		if err := v.store(files); err != nil {
			return err
		}
	}

	v.seen.Files = files
	return nil
}

// store skips an unchanged file, so that a service also starts on a full disk. The caller holds mu.
func (v *Verifier) store(files []serial) error {
	if old, err := readSerials(v.cfg.Serials); err == nil && old.Key == v.Key() && slices.Equal(old.Files, files) {
		return nil
	}

	text, err := strictjson.Marshal(serials{v.Key(), files})
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(v.cfg.Serials), 0o700)); err != nil {
		return err
	}

	return atomicfile.Replace(v.cfg.Serials, text, func(path string) error {
		_, err := readSerials(path)
		return err
	})
}

func readSerials(path string) (s serials, err error) {
	text, err := read(path)
	if err == nil {
		err = strictjson.Unmarshal(text, &s)
	}

	return s, err
}

// NextSerial returns least, or more if that is needed to exceed all serials in the file of serials
// at path.
func NextSerial(path string, least uint64) uint64 {
	seen, _ := readSerials(path) // Open reports a damaged file
	for _, s := range seen.Files {
		least = max(least, s.Serial+1)
	}

	return least
}
