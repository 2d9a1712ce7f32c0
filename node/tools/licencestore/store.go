// Package licencestore is a small licence store (证照库): the system that holds a province's issued
// licences and that a node consults to answer queries about them. It is meant for trials and for
// provinces that have none, and runs outside the node.
//
// It keeps sealed OFD files in Pebble, answers queries from their metadata, makes annotated copies
// (加注件), and issues and resolves short-lived codes that stand for a holder's licences. The files
// are personal data, so the values in the database are encrypted and its keys are keyed digests.
//
// It knows nothing of trust lists, revocations or who may ask what. The node in front of it
// enforces those, so no other client should be able to query it.
package licencestore

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/consensus/storage/pebbledb"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/names"
)

// Files in a store's directory.
const (
	NodeTokenFile  = "node.token"  // allows queries
	AdminTokenFile = "admin.token" // allows adding licences over HTTP
	keyFileName    = "key.pem"
	databaseDir    = "db"
)

// The first byte of a database key.
const (
	tableLicence = 'l' // digest of the identifier → Licence
	tableFile    = 'f' // digest of the identifier → the original
	tableHolder  = 'h' // digest of type and holder's number ‖ the key in tableLicence → Licence
)

// ErrNotFound is returned when the store has no licence with the given identifier.
var ErrNotFound = errors.New("the store has no such licence")

// A Store is safe for concurrent use. Only one process can open it.
type Store struct {
	dir          string
	db           *pebble.DB
	indexKey     [32]byte
	cipher       *sm4.Cipher
	protector    keyfile.Protector
	fileVerifier *signedfile.Verifier
	sealers      []copies.Sealer
	writeMu      sync.Mutex // keeps the three tables consistent
	liveCodes    liveCodeTable
}

// Create creates an empty store in a new directory.
func Create(dir string, protector keyfile.Protector) error {
	if err := keydir.Create(dir); err != nil {
		return err
	}

	for _, name := range []string{NodeTokenFile, AdminTokenFile} {
		token, _ := access.NewToken()
		if err := keyfile.WriteNew(filepath.Join(dir, name), []byte(token+"\n")); err != nil {
			return err
		}
	}

	if _, err := keyfile.CreateSubjectKey(filepath.Join(dir, keyFileName), protector); err != nil {
		return err
	}

	s, err := open(dir, protector, &pebble.Options{})
	if err != nil {
		return err
	}

	return errors.Join(s.db.Set(s.markerKey(), nil, pebble.Sync), s.Close())
}

// Open opens an existing store. It makes each copy with the first sealer that can copy the
// originals of that signer.
func Open(dir string, protector keyfile.Protector, sealers ...copies.Sealer) (*Store, error) {
	s, err := open(dir, protector, &pebble.Options{ErrorIfNotExists: true})
	if err != nil {
		return nil, err
	}

	_, closer, err := s.db.Get(s.markerKey())
	if err != nil {
		return nil, errors.Join(
			fmt.Errorf("checking that %s belongs to the database in %s: %w", keyFileName, dir, err),
			s.Close(),
		)
	}

	s.protector = protector
	s.sealers = sealers
	return s, closer.Close()
}

// SetFonts gives all sealers the fonts for PDF copies. Call it before Serve.
func (s *Store) SetFonts(set *fonts.Set) {
	for i := range s.sealers {
		s.sealers[i].Fonts = set
	}
}

// markerKey returns the database key whose presence binds the database to its key file. With a
// different key file, every answer would be "not found".
func (s *Store) markerKey() []byte { return s.dbKey(0, "version 1") }

func open(dir string, protector keyfile.Protector, options *pebble.Options) (*Store, error) {
	secret, err := keyfile.LoadSubjectKey(filepath.Join(dir, keyFileName), protector)
	if errors.Is(err, sm2sig.ErrUnavailable) || errors.Is(err, keyfile.ErrNoKeyServer) {
		return nil, err
	} else if err != nil {
		return nil, keydir.WithRemedy(err, "hutong store init")
	}

	valueKey := sm3.HMAC(secret.Bytes(), []byte("hutong store values"))
	s := &Store{
		dir:      dir,
		indexKey: sm3.HMAC(secret.Bytes(), []byte("hutong store keys")),
		cipher:   sm4.New([sm4.KeySize]byte(valueKey[:])),
	}
	options.Logger = quietLogger{pebble.DefaultLogger}
	options.FormatMajorVersion = pebbledb.Format
	if s.db, err = pebble.Open(filepath.Join(dir, databaseDir), options); err != nil {
		return nil, fmt.Errorf("opening the database in %s, which only one process may use: %w", dir, err)
	}

	return s, nil
}

type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any) {}

// Close closes the database. No other call may be in progress.
func (s *Store) Close() error { return s.db.Close() }

func (s *Store) dbKey(table byte, parts ...string) []byte {
	digest := sm3.HMAC(s.indexKey[:], []byte{table}, []byte(strings.ToUpper(strings.Join(parts, "\x00"))))
	return append([]byte{table}, digest[:]...)
}

// dbKeysOf returns the keys of a licence: in tableFile, in tableLicence, and in tableHolder for
// each holder.
func (s *Store) dbKeysOf(l *Licence) [][]byte {
	licenceKey := s.dbKey(tableLicence, l.Identifier())
	keys := [][]byte{s.dbKey(tableFile, l.Identifier()), licenceKey}
	for _, h := range l.holders() {
		keys = append(
			keys,
			append(s.dbKey(tableHolder, l.Fields[dialect.FieldTypeCode], names.NumberKey(h.Number)), licenceKey...),
		)
	}

	return keys
}

// Add stores an original durably and replaces any original with the same identifier. An unusable
// file results in a trust.Refusal.
func (s *Store) Add(file []byte) (*Licence, error) {
	l, err := parseLicenceFile(file)
	if err != nil {
		return nil, err
	}

	record, err := json.Marshal(l)
	if err != nil {
		return nil, err
	}

	return l, s.commitBatch(func(b *pebble.Batch) error {
		err := s.deleteInBatch(b, l.Identifier())
		if errors.Is(err, ErrNotFound) {
			err = nil
		}

		value := file
		for _, key := range s.dbKeysOf(l) {
			err = errors.Join(err, b.Set(key, s.cipher.Encrypt(value, key), nil))
			value = record
		}

		return err
	})
}

// Remove deletes a licence. Its ciphertext remains on disk until Pebble compacts it.
func (s *Store) Remove(identifier string) error {
	return s.commitBatch(func(b *pebble.Batch) error { return s.deleteInBatch(b, identifier) })
}

func (s *Store) deleteInBatch(b *pebble.Batch, identifier string) error {
	l, err := s.loadLicence(identifier)
	if err != nil {
		return err
	}

	for _, key := range s.dbKeysOf(l) {
		err = errors.Join(err, b.Delete(key, nil))
	}

	return err
}

func (s *Store) commitBatch(fill func(*pebble.Batch) error) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()

	b := s.db.NewBatch()
	defer b.Close()

	if err := fill(b); err != nil {
		return err
	}

	return b.Commit(pebble.Sync)
}

func (s *Store) getDecrypted(table byte, identifier string) ([]byte, error) {
	key := s.dbKey(table, identifier)
	ciphertext, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, ErrNotFound
	}

	if err != nil {
		return nil, err
	}

	defer closer.Close()

	return s.cipher.Decrypt(ciphertext, key)
}

func (s *Store) loadLicence(identifier string) (*Licence, error) {
	record, err := s.getDecrypted(tableLicence, identifier)
	if err != nil {
		return nil, err
	}

	l := new(Licence)
	return l, json.Unmarshal(record, l)
}

// ForEach calls visit for every licence, in no particular order.
func (s *Store) ForEach(visit func(*Licence)) error {
	return s.scanLicences([]byte{tableLicence}, visit)
}

func (s *Store) scanLicences(prefix []byte, visit func(*Licence)) (err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: prefix,
		UpperBound: slices.Concat(prefix, slices.Repeat([]byte{0xff}, 33)),
	})
	if err != nil {
		return err
	}

	defer func() { err = errors.Join(err, it.Close()) }()

	for it.First(); it.Valid(); it.Next() {
		record, err := s.cipher.Decrypt(it.Value(), it.Key())
		if err != nil {
			return err
		}

		l := new(Licence)
		if err := json.Unmarshal(record, l); err != nil {
			return err
		}

		visit(l)
	}

	return nil
}
