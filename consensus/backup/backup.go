// Package backup writes, verifies and unpacks backup files.
//
// A backup holds one node's registry as of one Raft entry, a label that identifies the cluster and
// the entry, and optionally the usage records (who verified which credential). It is streamed from
// a Pebble checkpoint, so the node keeps accepting writes meanwhile. SM3 digests detect corruption.
// If the node has storage keys, the content is encrypted and bound to the label; an unencrypted
// backup is not authenticated.
//
// A backup does not contain what the province published after the backup was taken, so a node must
// not simply start from the unpacked state. Package repair builds the data directory and marks it
// as recovering.
//
// # Layout
//
// The label is readable without any key, so that whoever finds a file can tell whose it is. Numbers
// are big-endian, and sizes in bytes.
//
//	16  "HUTONGBACKUP", 0, 0, 0, 3; the last byte is the format version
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

// A backup file has the following layout, with numbers in big-endian order:
//
//	magic "HUTONGBACKUP\x00\x00\x00\x03" (16 bytes; the last one is the format's version)
//	length of the label (4), the label (JSON), SM3 of everything before (32)
//	if the label says so, usage records; see Records
//	a snapshot archive of consensus/storage/store, which ends with its own SM3
//
// If the label names a storage key, the archive is an encrypted stream whose purpose contains the
// label.
const backupMagic = "HUTONGBACKUP\x00\x00\x00\x03"

// FormatVersion is the version of the format that is written and read.
const FormatVersion = 3

const maxLabelBytes = 4 << 10

// ErrInvalid is returned for a file that is not a backup, is corrupt, or has an unknown format.
var ErrInvalid = errors.New("invalid backup")

// A Label identifies the state in a backup.
type Label struct {
	Province trust.Province `json:"province"`
	Pin      trust.Digest   `json:"pin"` // digest of the first national list
	Cluster  trust.Digest   `json:"cluster"`
	Node     string         `json:"node"`  // the node that wrote the backup
	Made     trust.Time     `json:"made"`  // creation time, by that node's clock
	Index    uint64         `json:"index"` // the last applied Raft entry
	Term     uint64         `json:"term"`

	StorageKey string `json:"storageKey,omitzero"` // the key that encrypts the archive; empty if unencrypted

	Records        bool   `json:"records,omitzero"`        // whether the backup contains usage records
	RecordsMissing string `json:"recordsMissing,omitzero"` // see Records.MissingNodeIDs
}

// Write writes a backup of db, and returns label with Cluster, Index and Term filled in. It uses
// bounded memory and does not block writes. Obsolete files of the state stay on disk until it
// returns. The backup is encrypted if db is. records may be nil.
func Write(w io.Writer, db *store.Store, label Label, records *UsageRecords, log *slog.Logger) (Label, error) {
	checkpoint, err := db.Checkpoint()
	if err != nil {
		return Label{}, err
	}

	defer func() {
		if err := checkpoint.Remove(); err != nil {
			log.Warn("cannot remove the temporary files of a backup", "error", err)
		}
	}()

	header := checkpoint.Header()
	label.Cluster = header.Cluster
	label.Index = header.Index
	label.Term = header.Term
	if db.Keys() != nil {
		label.StorageKey = db.Keys().CurrentKeyID()
	}

	if records != nil {
		label.Records = true
		label.RecordsMissing = records.MissingNodeIDs
	}

	if err := writeParts(w, label, records, checkpoint, db.Keys()); err != nil {
		return label, fmt.Errorf("writing a backup: %w", err)
	}

	return label, nil
}

// writeParts writes the label, the usage records unless they are nil, and the archive.
func writeParts(w io.Writer, label Label, records *UsageRecords, cp *store.Checkpoint, keys *atrest.Keys) error {
	rawLabel, err := label.encode()
	if err != nil {
		return err
	}

	if _, err := w.Write(rawLabel); err != nil {
		return err
	}

	if records != nil {
		if err := records.writeTo(w, keys, rawLabel); err != nil {
			return err
		}
	}

	return writeArchive(w, cp, keys, rawLabel)
}

func writeArchive(w io.Writer, checkpoint *store.Checkpoint, keys *atrest.Keys, rawLabel []byte) error {
	if keys == nil {
		_, err := checkpoint.WriteTo(w)
		return err
	}

	encrypter := keys.NewWriter(w, archivePurpose(rawLabel))
	if _, err := checkpoint.WriteTo(encrypter); err != nil {
		return err
	}

	return encrypter.Close()
}

func archivePurpose(rawLabel []byte) string { return "backup/" + string(rawLabel) }

// Open returns the label and the decrypted archive of a backup. If keys is not nil, Open
// authenticates both, and accepts an unencrypted backup only if allowPlain is set. The error wraps
// atrest.ErrMissingKey for a missing key, and ErrInvalid otherwise.
func Open(r io.Reader, keys *atrest.Keys, allowPlain bool) (Label, io.Reader, error) {
	var rawLabel bytes.Buffer
	label, err := ReadLabel(io.TeeReader(r, &rawLabel))
	if err != nil {
		return label, r, err
	}

	if err := skipRecords(r, label); err != nil {
		return label, r, err
	}

	if label.StorageKey != "" {
		r, err = keys.NewReader(r, archivePurpose(rawLabel.Bytes()))
		if err != nil && !errors.Is(err, atrest.ErrMissingKey) {
			return label, r, fmt.Errorf("%w: %w", ErrInvalid, err)
		}

		return label, r, err
	}

	if keys != nil && !allowPlain {
		return label, r, fmt.Errorf("%w: %w; if the backup predates the key and you trust its origin, restore it with --from-plain",
			ErrInvalid, atrest.ErrNotEncrypted)
	}

	return label, r, nil
}

func (l Label) encode() ([]byte, error) {
	labelJSON, err := strictjson.Marshal(l)
	if err != nil {
		return nil, err
	}

	b := binary.BigEndian.AppendUint32([]byte(backupMagic), uint32(len(labelJSON)))
	b = append(b, labelJSON...)
	sum := sm3.Sum(b)
	return append(b, sum[:]...), nil
}

// ReadLabel reads the label at the beginning of a backup.
func ReadLabel(r io.Reader) (label Label, err error) {
	header := make([]byte, len(backupMagic)+4)
	if _, err := io.ReadFull(r, header); err != nil {
		return label, fmt.Errorf("%w: reading the header: %v", ErrInvalid, err)
	}

	const versionOffset = len(backupMagic) - 4
	if string(header[:versionOffset]) != backupMagic[:versionOffset] {
		return label, fmt.Errorf("%w: the file does not start with the expected magic bytes", ErrInvalid)
	}

	version := binary.BigEndian.Uint32(header[versionOffset:])
	if err := trust.CheckVersion("backup", uint64(version), FormatVersion); err != nil {
		return label, fmt.Errorf("%w: %v", ErrInvalid, err)
	}

	labelSize := binary.BigEndian.Uint32(header[len(backupMagic):])
	if labelSize > maxLabelBytes {
		return label, fmt.Errorf("%w: label size is %d bytes, must be at most %d", ErrInvalid, labelSize, maxLabelBytes)
	}

	labelAndDigest := make([]byte, int(labelSize)+trust.HashSize)
	if _, err := io.ReadFull(r, labelAndDigest); err != nil {
		return label, fmt.Errorf("%w: reading the label: %v", ErrInvalid, err)
	}

	if sum := sm3.Sum(header, labelAndDigest[:labelSize]); string(sum[:]) != string(labelAndDigest[labelSize:]) {
		return label, fmt.Errorf("%w: label digest mismatch", ErrInvalid)
	}

	if err := strictjson.Unmarshal(labelAndDigest[:labelSize], &label); err != nil {
		return label, fmt.Errorf("%w: reading the label: %v", ErrInvalid, err)
	}

	return label, nil
}

// Verify reads a whole backup and checks its digests, without unpacking it. It needs no keys, and
// detects accidental corruption but not forgery.
func Verify(r io.Reader) (Label, error) {
	label, err := ReadLabel(r)
	if err != nil {
		return label, err
	}

	if err := skipRecords(r, label); err != nil {
		return label, err
	}

	if label.StorageKey != "" {
		if err := atrest.VerifyChecksums(r); err != nil {
			return label, fmt.Errorf("%w: %w", ErrInvalid, err)
		}

		return label, nil
	}

	header, err := store.VerifyArchive(r)
	if err != nil {
		return label, fmt.Errorf("%w: %v", ErrInvalid, err)
	}

	if header.Cluster != label.Cluster || header.Index != label.Index || header.Term != label.Term {
		err := errors.New("the label does not match the archive")
		return label, fmt.Errorf("%w: %v", ErrInvalid, err)
	}

	return label, nil
}

// Inspect verifies a backup, unpacks it into the empty directory dir and returns its View. The
// caller removes dir. The error wraps ErrInvalid if the file is at fault. keys may be nil; they
// also encrypt the files in dir.
func Inspect(r io.Reader, fsys vfs.FS, dir string, keys *atrest.Keys) (Label, *registry.View, error) {
	label, r, err := Open(r, keys, false)
	if err != nil {
		return label, nil, err
	}

	db, err := Unpack(r, label, store.Config{FS: fsys, Dir: dir, Keys: keys})
	if err != nil {
		return label, nil, err
	}
	defer db.Close()

	view, err := LoadView(db, label.Province)
	if err != nil {
		return label, nil, fmt.Errorf("%w: %v", ErrInvalid, err)
	}

	return label, view, nil
}

// Unpack opens a store with the FS, Dir and Keys of cfg, and restores the archive that Open
// returned.
func Unpack(r io.Reader, label Label, cfg store.Config) (*store.Store, error) {
	db, err := store.Open(store.Config{
		FS:      cfg.FS,
		Dir:     cfg.Dir,
		Keys:    cfg.Keys,
		Cluster: label.Cluster,
		Logger:  slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, err
	}

	if err = db.Restore(r); err != nil {
		err = fmt.Errorf("%w: %v", ErrInvalid, err)
	} else if index, term, appliedErr := db.LastApplied(); appliedErr != nil {
		err = appliedErr
	} else if index != label.Index || term != label.Term {
		err = fmt.Errorf("%w: the label specifies entry %d of term %d, but the archive is at entry %d of term %d",
			ErrInvalid, label.Index, label.Term, index, term)
	}

	if err != nil {
		return nil, errors.Join(err, db.Close())
	}

	return db, nil
}

// LoadView returns the View of the state in a store. Its anchors can be read only while db is open.
func LoadView(db *store.Store, localProvince trust.Province) (*registry.View, error) {
	v, err := db.View()
	if err != nil {
		return nil, err
	}
	defer v.Close()

	machine, err := state.Load(localProvince, v)
	if err != nil {
		return nil, err
	}

	return machine.View(), nil
}
