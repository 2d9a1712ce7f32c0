// Package backup writes, verifies and unpacks backup files.
//
// A backup holds one node's registry as of one Raft entry, a label that says which cluster and
// entry that is, and optionally the records of use (who verified which credential). It is streamed
// from a Pebble checkpoint, so the node keeps accepting writes meanwhile. SM3 digests detect
// damage. If the node has storage keys, the content is encrypted and bound to the label; nothing
// authenticates a plain backup.
//
// A backup lacks what the province published after it was made, so a node must not simply start
// from the unpacked state. Package repair builds the data directory and marks it as recovering.
//
// # Layout
//
// The label is readable without any key, so that whoever finds a file can tell whose it is. Numbers
// are big-endian, and sizes in bytes.
//
//	16  "HUTONGBACKUP", 0, 0, 0, 2; the last byte is the format version
//	 4  length of the label, at most 4096
//	 …  the label, in JSON
//	32  SM3 of everything before
//	 …  if the label has "records": chunks, each its length (4) and its bytes; 0 (4); SM3 of the chunks' bytes (32)
//	 …  the snapshot archive: "HUTONGSTATE", 0, 0, 0, 0, 1; cluster (32), index (8), term (8), size of the archive (8);
//	    for each file the length of its name (2), name, size (8), content; 0 (2); SM3 of the archive (32)
//
// The chunks together are a sequence of CBOR arrays, each with up to 1,024 records of queries.
// Their subjects and ids are shortened as in package node/records/row, and end in zeros.
//
// If the label has "storageKey", the archive and the bytes of the chunks are each an encrypted stream
// of package atrest. The purposes are "backup/" and "backup-records/", followed by the file up to the
// digest of its label. The archive then starts with "HUTONGSTATE", 0, 0, 0, 1, 1, and ends with its
// CRC-32C and 28 zeros instead of its SM3, because the stream already authenticates it.
package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
)

// A backup file is, with numbers big-endian:
//
//	magic "HUTONGBACKUP\x00\x00\x00\x02" (16 bytes; the last one is the format's version)
//	length of the label (4), the label (JSON), SM3 of everything before (32)
//	if the label says so, records of use; see Records
//	a snapshot archive of consensus/storage/store, which ends with its own SM3
//
// If the label names a storage key, the archive is an encrypted stream whose purpose contains the
// label.
const backupMagic = "HUTONGBACKUP\x00\x00\x00\x02"

// Version is the version of the format that is written and read.
const Version = 2

const maxLabel = 4 << 10

// ErrInvalid is returned for a file that is not a backup, is damaged, or has an unknown format.
var ErrInvalid = errors.New("not a usable backup")

// A Label identifies the state in a backup.
type Label struct {
	Province trust.Province `json:"province"`
	Pin      trust.Digest   `json:"pin"` // of the first national list
	Cluster  trust.Digest   `json:"cluster"`
	Node     string         `json:"node"`  // that wrote it
	Made     trust.Time     `json:"made"`  // by that node's clock
	Index    uint64         `json:"index"` // the last applied Raft entry
	Term     uint64         `json:"term"`

	StorageKey string `json:"storageKey,omitzero"` // encrypts the archive; empty: it is plain

	Records        bool   `json:"records,omitzero"`        // it has records of use
	RecordsMissing string `json:"recordsMissing,omitzero"` // see Records.Missing
}

// Write writes a backup of s, and returns label with Cluster, Index and Term filled in. It uses
// bounded memory and does not block writes. Obsolete files of the state stay on disk until it
// returns. The backup is encrypted if s is. records may be nil.
func Write(w io.Writer, s *store.Store, label Label, records *Records, log *slog.Logger) (Label, error) {
	c, err := s.Checkpoint()
	if err != nil {
		return Label{}, err
	}

	defer func() {
		if err := c.Remove(); err != nil {
			log.Warn("the files of a backup were not removed", "error", err)
		}
	}()

	h := c.Header()
	label.Cluster = h.Cluster
	label.Index = h.Index
	label.Term = h.Term
	if s.Keys() != nil {
		label.StorageKey = s.Keys().CurrentKeyID()
	}

	if records != nil {
		label.Records = true
		label.RecordsMissing = records.Missing
	}

	head, err := label.bytes()
	if err == nil {
		_, err = w.Write(head)
	}

	if err == nil && records != nil {
		err = records.writeTo(w, s.Keys(), head)
	}

	if err == nil {
		err = writeArchive(w, c, s.Keys(), head)
	}

	if err != nil {
		return label, fmt.Errorf("writing a backup: %w", err)
	}

	return label, nil
}

func writeArchive(w io.Writer, c *store.Checkpoint, keys *atrest.Keys, head []byte) error {
	if keys == nil {
		_, err := c.WriteTo(w)
		return err
	}

	encrypted := keys.NewWriter(w, purpose(head))
	if _, err := c.WriteTo(encrypted); err != nil {
		return err
	}

	return encrypted.Close()
}

func purpose(head []byte) string { return "backup/" + string(head) }

// Open returns the label and the plain archive of a backup. With keys it authenticates both, and
// accepts a plain backup only with fromPlain. The error wraps atrest.ErrKey for a missing key, and
// ErrInvalid otherwise.
func Open(r io.Reader, keys *atrest.Keys, fromPlain bool) (Label, io.Reader, error) {
	var head bytes.Buffer
	label, err := ReadLabel(io.TeeReader(r, &head))
	if err == nil {
		err = skipRecords(r, label)
	}

	switch {
	case err != nil:
	case label.StorageKey != "":
		if r, err = keys.NewReader(r, purpose(head.Bytes())); err != nil && !errors.Is(err, atrest.ErrMissingKey) {
			err = fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	case keys != nil && !fromPlain:
		err = fmt.Errorf("%w: %w; if it predates the key and you trust its origin, restore it with --from-plain",
			ErrInvalid, atrest.ErrNotEncrypted)
	}

	return label, r, err
}

func (l Label) bytes() ([]byte, error) {
	text, err := strictjson.Marshal(l)
	if err != nil {
		return nil, err
	}

	b := binary.BigEndian.AppendUint32([]byte(backupMagic), uint32(len(text)))
	b = append(b, text...)
	sum := sm3.Sum(b)
	return append(b, sum[:]...), nil
}

// ReadLabel reads the beginning of a backup.
func ReadLabel(r io.Reader) (l Label, err error) {
	head := make([]byte, len(backupMagic)+4)
	if _, err := io.ReadFull(r, head); err != nil {
		return l, fmt.Errorf("%w: reading its beginning: %v", ErrInvalid, err)
	}

	const versionAt = len(backupMagic) - 4
	if string(head[:versionAt]) != backupMagic[:versionAt] {
		return l, fmt.Errorf("%w: it does not start with the magic bytes", ErrInvalid)
	}

	version := binary.BigEndian.Uint32(head[versionAt:])
	if err := trust.CheckVersion("backup", uint64(version), Version); err != nil {
		return l, fmt.Errorf("%w: %v", ErrInvalid, err)
	}

	n := binary.BigEndian.Uint32(head[len(backupMagic):])
	if n > maxLabel {
		return l, fmt.Errorf("%w: a label of %d bytes, want at most %d", ErrInvalid, n, maxLabel)
	}

	rest := make([]byte, int(n)+trust.HashSize)
	if _, err := io.ReadFull(r, rest); err != nil {
		return l, fmt.Errorf("%w: reading its label: %v", ErrInvalid, err)
	}

	if sum := sm3.Sum(head, rest[:n]); string(sum[:]) != string(rest[n:]) {
		return l, fmt.Errorf("%w: the digest of its label does not match", ErrInvalid)
	}

	if err := strictjson.Unmarshal(rest[:n], &l); err != nil {
		return l, fmt.Errorf("%w: reading its label: %v", ErrInvalid, err)
	}

	return l, nil
}

// Verify reads a whole backup and checks its digests, without unpacking it. It needs no keys, and
// detects accidents but no forgery.
func Verify(r io.Reader) (Label, error) {
	label, err := ReadLabel(r)
	if err == nil {
		err = skipRecords(r, label)
	}

	if err != nil {
		return label, err
	}

	if label.StorageKey != "" {
		if err := atrest.VerifyChecksums(r); err != nil {
			return label, fmt.Errorf("%w: %w", ErrInvalid, err)
		}

		return label, nil
	}

	h, err := store.Verify(r)
	if err == nil && (h.Cluster != label.Cluster || h.Index != label.Index || h.Term != label.Term) {
		err = errors.New("label and archive do not belong together")
	}

	if err != nil {
		return label, fmt.Errorf("%w: %v", ErrInvalid, err)
	}

	return label, nil
}

// Inspect verifies a backup, unpacks it into the empty directory dir and returns its View. The
// caller removes dir. The error wraps ErrInvalid if the file is at fault. keys may be nil; they
// also encrypt the files in dir.
func Inspect(r io.Reader, disk vfs.FS, dir string, keys *atrest.Keys) (Label, *registry.View, error) {
	label, r, err := Open(r, keys, false)
	if err != nil {
		return label, nil, err
	}

	s, err := Unpack(r, label, store.Config{FS: disk, Dir: dir, Keys: keys})
	if err != nil {
		return label, nil, err
	}
	defer s.Close()

	view, err := LoadView(s, label.Province)
	if err != nil {
		return label, nil, fmt.Errorf("%w: %v", ErrInvalid, err)
	}

	return label, view, nil
}

// Unpack opens a store with the FS, Dir and Keys of at, and restores the archive that Open returned.
func Unpack(r io.Reader, label Label, at store.Config) (*store.Store, error) {
	s, err := store.Open(store.Config{
		FS:      at.FS,
		Dir:     at.Dir,
		Keys:    at.Keys,
		Cluster: label.Cluster,
		Logger:  slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, err
	}

	if err = s.Restore(r); err != nil {
		err = fmt.Errorf("%w: %v", ErrInvalid, err)
	} else if index, term, e := s.Applied(); e != nil {
		err = e
	} else if index != label.Index || term != label.Term {
		err = fmt.Errorf("%w: its label says entry %d of term %d, its archive %d of %d",
			ErrInvalid, label.Index, label.Term, index, term)
	}

	if err != nil {
		return nil, errors.Join(err, s.Close())
	}

	return s, nil
}

// LoadView returns the View of the state in a store.
func LoadView(s *store.Store, own trust.Province) (*registry.View, error) {
	v, err := s.View()
	if err != nil {
		return nil, err
	}
	defer v.Close()

	m, err := state.Load(own, v)
	if err != nil {
		return nil, err
	}

	return m.View(), nil
}
