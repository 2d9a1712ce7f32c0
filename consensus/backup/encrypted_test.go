//go:build integration

package backup

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// refusePlain is a value for the allowPlain parameter of Open.
const refusePlain = false

// An encrypted backup can be restored, unless it was modified, truncated or replaced by a plain
// one.
func TestEncryptedBackup(t *testing.T) {
	const endMarkBytes = 22
	keys := trusttest.Must(atrest.NewKeys(trusttest.Must(sm2sig.Generate(rand.Reader))))
	log := slog.New(slog.DiscardHandler)
	s := trusttest.Must(store.Open(store.Config{FS: vfs.NewMem(), Dir: "state", Logger: log, Keys: keys}))
	defer s.Close()

	var out bytes.Buffer
	label := trusttest.Must(Write(&out, s, Label{Province: "310000", Made: 1_800_000_000}, nil, log))
	file := out.Bytes()
	restore := func(file []byte) error {
		_, archive, err := Open(bytes.NewReader(file), keys, refusePlain)
		if err != nil {
			return err
		}

		return s.Restore(archive)
	}

	if err := restore(file); err != nil {
		t.Fatal(err)
	}

	_, r, _ := Open(bytes.NewReader(file), keys, refusePlain)
	archive := trusttest.Must(io.ReadAll(r))
	redated := label
	plain := label
	changed := bytes.Clone(file)
	redated.Made++
	plain.StorageKey = ""
	changed[len(changed)-1] ^= 1
	for what, test := range map[string]struct {
		file []byte
		want error
	}{
		"last byte": {changed, atrest.ErrAltered},
		"no mark":   {file[:len(file)-endMarkBytes], atrest.ErrAltered},
		"new label": {
			slices.Concat(trusttest.Must(redated.encode()), file[len(trusttest.Must(label.encode())):]),
			atrest.ErrAltered,
		},
		"plain": {slices.Concat(trusttest.Must(plain.encode()), archive), atrest.ErrNotEncrypted},
	} {
		if err := restore(test.file); !errors.Is(err, test.want) {
			t.Errorf("restore(%s) = %v, want %v", what, err, test.want)
		}
	}

	if _, err := Verify(bytes.NewReader(changed)); !errors.Is(err, ErrInvalid) {
		t.Errorf("Verify(changed) = %v, want ErrInvalid", err)
	}

	// A member without the key accepts the archive as a snapshot, unless it is corrupt.
	trusttest.Must(Unpack(bytes.NewReader(archive), label, store.Config{FS: vfs.NewMem(), Dir: "state"})).Close()
	archive[len(archive)/2] ^= 1
	if _, err := store.VerifyArchive(bytes.NewReader(archive)); err == nil {
		t.Error("VerifyArchive accepts a changed archive")
	}
}

// The last progress report of Save covers the whole file, with and without encryption.
func TestSaveReportsItsVerification(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	for _, keys := range []*atrest.Keys{nil, trusttest.Must(atrest.NewKeys(trusttest.NewKey()))} {
		s := trusttest.Must(store.Open(store.Config{FS: vfs.NewMem(), Dir: "state", Logger: log, Keys: keys}))
		defer s.Close()

		var file bytes.Buffer
		trusttest.Must(Write(&file, s, Label{Province: "310000", Made: 1_800_000_000}, nil, log))
		want := [2]uint64{uint64(file.Len()), uint64(file.Len())}

		var got [2]uint64
		_, _, err := Save(vfs.NewMem(), "saved", file.WriteTo, func(read, total uint64) {
			got = [2]uint64{read, total}
		})
		if err != nil || got != want {
			t.Errorf("Save() = %v with the last progress %v, want %v", err, got, want)
		}
	}
}

// Usage records in a backup can be read back, are encrypted if there is a key, and are checked for
// corruption.
func TestRecordsInABackup(t *testing.T) {
	records := bytes.Repeat([]byte("a record. "), 20_000)
	log := slog.New(slog.DiscardHandler)
	for _, keys := range []*atrest.Keys{nil, trusttest.Must(atrest.NewKeys(trusttest.NewKey()))} {
		s := trusttest.Must(store.Open(store.Config{FS: vfs.NewMem(), Dir: "state", Logger: log, Keys: keys}))
		defer s.Close()

		var out bytes.Buffer
		trusttest.Must(Write(&out, s, Label{Province: "310000", Made: 1_800_000_000}, &UsageRecords{
			MissingNodeIDs: "n2",
			Write: func(w io.Writer) error {
				_, err := w.Write(records)
				return err
			},
		}, log))

		file := out.Bytes()
		label, err := Verify(bytes.NewReader(file))
		if err != nil {
			t.Fatalf("Verify() = %v, want nil", err)
		}

		if label.RecordsMissing != "n2" {
			t.Errorf("RecordsMissing = %q, want n2", label.RecordsMissing)
		}

		if bytes.Contains(file, records[:99]) != (keys == nil) {
			t.Errorf("the records are in plain text: %t, want %t", keys != nil, keys == nil)
		}

		got, err := io.ReadAll(trusttest.Must(OpenRecords(bytes.NewReader(file), keys)))
		if err != nil || !bytes.Equal(got, records) {
			t.Errorf("OpenRecords gives %d bytes, %v, want %d", len(got), err, len(records))
		}

		_, archive, err := Open(bytes.NewReader(file), keys, refusePlain)
		if err != nil {
			t.Fatalf("Open() = %v, want nil", err)
		}

		if err := s.Restore(archive); err != nil {
			t.Errorf("Restore() = %v, want nil", err)
		}

		changed := bytes.Clone(file)
		changed[len(records)/2] ^= 1
		for _, bad := range [][]byte{changed, file[:len(records)/2]} {
			if _, _, err := Open(bytes.NewReader(bad), keys, refusePlain); !errors.Is(err, ErrInvalid) {
				t.Errorf("Open(%d corrupt bytes) = %v, want ErrInvalid", len(bad), err)
			}
		}
	}
}
