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
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Config describes the main file of a service, usually its configuration.
type Config struct {
	Path, Subject string
	Text          []byte // the content that the service uses
	Pin           string // if empty, the key in SerialsFile is trusted or, failing that, the key in the main file
	SerialsFile   string // stores the key and the highest accepted serials
}

// A Verifier checks the files of one service. A nil Verifier accepts everything. It is safe for
// concurrent use.
type Verifier struct {
	cfg Config
	pin Pin

	mu              sync.Mutex // mu also orders the writes to cfg.SerialsFile.
	acceptedSerials serialState
	hadSerialsFile  bool // cfg.SerialsFile existed for this key
	persistsSerials bool // PersistSerials was called
}

type serialState struct {
	Key   trust.KeyID  `json:"key"`
	Files []fileSerial `json:"files"`
}

type fileSerial struct {
	Subject string `json:"subject"`
	Serial  uint64 `json:"serial"`
}

// Open checks the main file like Check, and writes nothing. It returns nil if there is no pin, no
// signature and no serials file.
func Open(cfg Config) (*Verifier, error) {
	pin, err := ParsePin(cfg.Pin)
	if err != nil {
		return nil, err
	}

	if _, err := os.Lstat(cfg.SerialsFile); err != nil && cfg.Pin == "" && !IsSigned(cfg.Text) {
		return nil, nil
	}

	statement, err := Parse(cfg.Path, cfg.Text)
	if err != nil {
		return nil, err
	}

	v := &Verifier{cfg: cfg, pin: pin}
	if v.acceptedSerials, err = readSerials(cfg.SerialsFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading %s: %w", cfg.SerialsFile, err)
	}

	switch {
	case cfg.Pin != "" && pin.KeyID != v.acceptedSerials.Key: // a new key starts new serials
		v.acceptedSerials = serialState{Key: pin.KeyID}
	case v.acceptedSerials.Key.IsZero():
		v.acceptedSerials.Key = statement.Key.ID()
	default:
		v.hadSerialsFile = true
	}

	if pin.Subject != "" && pin.Subject != cfg.Subject {
		return nil, subjectMismatchError(cfg.Path, cfg.Subject, pin.Subject)
	}

	if err := v.Check(cfg.Path, cfg.Subject, cfg.Text); err != nil {
		return nil, err
	}

	return v, nil
}

// KeyID returns the id of the trusted key. v must not be nil.
func (v *Verifier) KeyID() trust.KeyID { return v.acceptedSerials.Key }

// Enforce prepares v for a running service: it requires a pin and calls PersistSerials. Without a
// pin, whoever can write the files could also switch the checks off.
func (v *Verifier) Enforce(log *slog.Logger) error {
	if v == nil {
		return nil
	}

	if v.cfg.Pin == "" {
		return trust.Refuse(trust.NotPinned,
			"%s is signed, so the service requires %s; `hutong province pack` prints its value", v.cfg.Path, PinEnvVar)
	}

	if !v.hadSerialsFile {
		log.Warn("no earlier serials of the signed files are known; this is expected only at the first start with a key",
			"file", v.cfg.SerialsFile)
	}

	return v.PersistSerials()
}

// PersistSerials stores the accepted serials, and makes v store them again before it accepts each
// later file. v must not be nil.
func (v *Verifier) PersistSerials() error {
	v.mu.Lock()
	defer v.mu.Unlock()

	v.persistsSerials = true
	return v.storeSerials(v.acceptedSerials.Files)
}

// Check verifies text, which the caller has read from path, and the files that its statement
// covers. Each refusal names the file: Unsigned, BadSignature, UnknownKey, NotPinned (subject
// mismatch), Rollback.
func (v *Verifier) Check(path, subject string, text []byte) error {
	if v == nil {
		return nil
	}

	_, err := v.verifyAndAdvanceSerial(path, subject, text)
	return err
}

// CheckCoveredFile verifies content, which the caller has read from path, against the current
// signature of the main file.
func (v *Verifier) CheckCoveredFile(path string, content []byte) error {
	if v == nil {
		return nil
	}

	mainText, err := userfile.Read(v.cfg.Path, maxFileBytes)
	if err != nil {
		return err
	}

	statement, err := v.verifyAndAdvanceSerial(v.cfg.Path, v.cfg.Subject, mainText)
	if err != nil {
		return err
	}

	for _, f := range statement.Files {
		if resolvePath(filepath.Dir(v.cfg.Path), f.Path) == resolvePath("", path) && f.Digest == sm3.Sum(content) {
			return nil
		}
	}

	return fileChangedError(path)
}

func (v *Verifier) verifyAndAdvanceSerial(path, subject string, text []byte) (*Statement, error) {
	statement, err := Parse(path, text)
	switch {
	case err != nil:
		return nil, err
	case statement.Key.ID() != v.KeyID():
		return nil, trust.Refuse(trust.UnknownKey, "%s is signed by the wrong key: %s, expected %s",
			path, statement.Key.ID().Short(), v.KeyID().Short())
	case statement.Subject != subject:
		return nil, subjectMismatchError(path, statement.Subject, subject)
	}

	for _, f := range statement.Files {
		coveredPath := resolvePath(filepath.Dir(path), f.Path)
		if content, err := userfile.Read(coveredPath, maxFileBytes); err != nil {
			return nil, err
		} else if sm3.Sum(content) != f.Digest {
			return nil, fileChangedError(coveredPath)
		}
	}

	for _, required := range statement.Required {
		requiredPath := resolvePath(filepath.Dir(path), required)
		if _, err := os.Stat(requiredPath); err != nil {
			return nil, trust.Refuse(trust.BadSignature, "%s was removed after %s was signed; install the bundle again",
				requiredPath, path)
		}
	}

	return statement, v.advanceSerial(path, fileSerial{statement.Subject, statement.Serial})
}

func subjectMismatchError(path, got, want string) error {
	return trust.Refuse(trust.NotPinned, "%s is signed for %.100q, expected %.100q", path, got, want)
}

func (v *Verifier) advanceSerial(path string, next fileSerial) error {
	v.mu.Lock()
	defer v.mu.Unlock()

	serials := slices.Clone(v.acceptedSerials.Files)
	i := slices.IndexFunc(serials, func(s fileSerial) bool { return s.Subject == next.Subject })
	if i < 0 {
		i = len(serials)
		serials = append(serials, next)
	}

	if minSerial := max(serials[i].Serial, v.pin.MinSerial); next.Serial < minSerial {
		return trust.Refuse(trust.Rollback, "%s is an older version: its serial is %d, must be at least %d",
			path, next.Serial, minSerial)
	}

	serials[i] = next
	if v.persistsSerials {
		if err := v.storeSerials(serials); err != nil {
			return err
		}
	}

	v.acceptedSerials.Files = serials
	return nil
}

// storeSerials writes the serials file. It skips the write if nothing has changed, so that a
// service can start even on a full disk. The caller holds mu.
func (v *Verifier) storeSerials(serials []fileSerial) error {
	storedState, err := readSerials(v.cfg.SerialsFile)
	if err == nil && storedState.Key == v.KeyID() && slices.Equal(storedState.Files, serials) {
		return nil
	}

	text, err := strictjson.Marshal(serialState{v.KeyID(), serials})
	if err != nil {
		return err
	}

	if err := os.MkdirAll(filepath.Dir(v.cfg.SerialsFile), 0o700); err != nil {
		return err
	}

	return atomicfile.Replace(v.cfg.SerialsFile, text, func(path string) error {
		_, err := readSerials(path)
		return err
	})
}

func readSerials(path string) (s serialState, err error) {
	text, err := userfile.Read(path, maxFileBytes)
	if err != nil {
		return s, err
	}

	err = strictjson.Unmarshal(text, &s)
	return s, err
}

// NextSerial returns the lowest serial that is at least minSerial and exceeds all serials in the
// serials file at path.
func NextSerial(path string, minSerial uint64) uint64 {
	state, _ := readSerials(path) // Open reports a corrupt file
	for _, s := range state.Files {
		minSerial = max(minSerial, s.Serial+1)
	}

	return minSerial
}
