package cryptfs_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

const (
	tablePath = "/db/000001.sst"
	logPath   = "/db/000002.log"
	content   = "a holder's name"
)

var (
	oldKey = must(sm2sig.Generate(nil))
	newKey = must(sm2sig.Generate(nil))

	oldKeys     = must(atrest.NewKeys(oldKey))
	newKeys     = must(atrest.NewKeys(newKey))
	rotatedKeys = must(atrest.NewKeys(newKey, oldKey))
)

func newDatabase(keys *atrest.Keys) cryptfs.Database {
	return cryptfs.Database{BaseFS: vfs.NewMem(), Keys: keys, Name: "test"}
}

func writeFile(fsys vfs.FS, path, text string) {
	must(0, fsys.MkdirAll(fsys.PathDir(path), 0o700))
	must(0, disk.WriteSynced(fsys, path, strings.NewReader(text)))
}

func readFile(fsys vfs.FS, path string) (string, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()

	data, err := io.ReadAll(f)
	return string(data), err
}

func TestOnlyFilesWithDataAreEncrypted(t *testing.T) {
	for name, wantEncrypted := range map[string]bool{
		"000001.sst":                             true,
		"000002.log":                             true,
		"000003.blob":                            true,
		"MANIFEST-000004":                        true,
		"OPTIONS-000005":                         false,
		"marker.manifest.000001.MANIFEST-000004": false,
	} {
		d := newDatabase(newKeys)
		path := "/db/" + name
		writeFile(d.FS(), path, content)

		if got := !strings.Contains(must(readFile(d.BaseFS, path)), content); got != wantEncrypted {
			t.Errorf("%s is encrypted = %t, want %t", name, got, wantEncrypted)
		}

		if got, err := readFile(d.FS(), path); got != content || err != nil {
			t.Errorf("reading %s = %q, %v, want %q", name, got, err, content)
		}

		if got := must(d.FS().Stat(path)).Size(); got != int64(len(content)) {
			t.Errorf("Stat(%s).Size() = %d, want %d", name, got, len(content))
		}
	}
}

func TestFileIsBoundToItsNameAndDatabase(t *testing.T) {
	for _, test := range []struct {
		name, database, path string
		wantCorrupt          bool
	}{
		{"the operator moved the directory", "test", "/elsewhere/000001.sst", false},
		{"an intruder swapped two tables", "test", "/db/000009.sst", true},
		{"an intruder copied a table of a different database", "records", tablePath, true},
	} {
		d := newDatabase(newKeys)
		writeFile(d.FS(), tablePath, content)
		writeFile(d.BaseFS, test.path, must(readFile(d.BaseFS, tablePath)))
		d.Name = test.database

		_, err := readFile(d.FS(), test.path)
		if disk.IsCorrupt(err) != test.wantCorrupt {
			t.Errorf("%s: reading the table = %v, want corruption: %t", test.name, err, test.wantCorrupt)
		}
	}
}

func TestOpenLog(t *testing.T) {
	header := string(newKeys.Encrypt(nil, "test/000002.log")[:atrest.HeaderSize])
	for _, test := range []struct {
		name, stored string
		wantCorrupt  bool
	}{
		{"a crash left an empty file", "", false},
		{"a crash tore the header", header[:20], false},
		{"a crash left zeros in place of the header", strings.Repeat("\x00", atrest.HeaderSize), false},
		{"nothing was logged yet", header, false},
		{"a log with entries was overwritten with zeros", strings.Repeat("\x00", 4096), true},
		{"a log was replaced with a short text", content, true},
		{"a log has an unknown key", string(oldKeys.Encrypt([]byte(content), "test/000002.log")), true},
	} {
		d := newDatabase(newKeys)
		writeFile(d.BaseFS, logPath, test.stored)

		got, err := readFile(d.FS(), logPath)
		if got != "" || (err != nil) != test.wantCorrupt {
			t.Errorf("%s: reading the log = %q, %v, want an error: %t", test.name, got, err, test.wantCorrupt)
		}

		if err != nil && !disk.IsCorrupt(err) {
			t.Errorf("%s: reading the log = %v, want corruption", test.name, err)
		}
	}
}

// The header of a log must be durable before its first frame is written, and a killed process must
// lose nothing that it has written.
func TestLogIsWrittenAtOnce(t *testing.T) {
	mem := vfs.NewCrashableMem()
	d := cryptfs.Database{BaseFS: mem, Keys: newKeys, Name: "test"}
	f := must(d.FS().Create("/000002.log", vfs.WriteCategoryUnspecified))
	defer f.Close()

	must(0, must(mem.OpenDir("/")).Sync())
	afterCrash := must(readFile(mem.CrashClone(vfs.CrashCloneCfg{}), "/000002.log"))
	if err := newKeys.CheckHeader([]byte(afterCrash)); err != nil {
		t.Errorf("CheckHeader(a new log after a power cut) = %v, want nil", err)
	}

	must(f.Write([]byte(content)))
	if got, err := readFile(d.FS(), "/000002.log"); got != content {
		t.Errorf("reading a log that was not synced = %q, %v, want %q", got, err, content)
	}
}

// Overwriting a file would repeat nonces.
func TestFilesAreNeverOverwritten(t *testing.T) {
	d := newDatabase(newKeys)
	writeFile(d.FS(), logPath, content)
	if _, err := d.FS().OpenReadWrite(logPath, vfs.WriteCategoryUnspecified); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("OpenReadWrite() = %v, want ErrUnsupported", err)
	}

	f := must(d.FS().ReuseForWrite(logPath, "/db/000003.log", vfs.WriteCategoryUnspecified))
	defer f.Close()

	if _, err := f.WriteAt([]byte(content), 0); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("WriteAt() = %v, want ErrUnsupported", err)
	}

	if got, err := readFile(d.FS(), "/db/000003.log"); got != "" || err != nil {
		t.Errorf("reading a reused log = %q, %v, want an empty file", got, err)
	}

	if _, err := d.FS().Stat(logPath); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat(the old log) = %v, want ErrNotExist", err)
	}
}

func TestCheckKeys(t *testing.T) {
	encrypted := oldKeys.Encrypt([]byte(content), "test/000001.sst")
	corrupt := bytes.Clone(encrypted)
	corrupt[atrest.HeaderSize-1] ^= 1

	for _, test := range []struct {
		name       string
		stored     []byte
		keys       *atrest.Keys
		want       error
		wantAdvice string
	}{
		{"the same key", encrypted, oldKeys, nil, ""},
		{"a rotated key", encrypted, rotatedKeys, nil, ""},
		{"no encryption", []byte(content), nil, nil, ""},
		{"a crash left an empty table", nil, oldKeys, nil, ""},
		{"a corrupt header is left to Pebble", corrupt, oldKeys, nil, ""},
		{"the old key was removed too early", encrypted, newKeys, atrest.ErrMissingKey, "restore the key"},
		{"encryption was switched off", encrypted, nil, atrest.ErrMissingKey, "restore the key"},
		{"encryption was just switched on", []byte(content), oldKeys, atrest.ErrNotEncrypted, "--from-plain"},
	} {
		d := newDatabase(test.keys)
		writeFile(d.BaseFS, "/db/checkpoint/000001.sst", string(test.stored))

		err := d.CheckKeys("/db")
		if !errors.Is(err, test.want) || disk.IsCorrupt(err) {
			t.Errorf("%s: CheckKeys() = %v, want %v and no corruption", test.name, err, test.want)
		}

		if err != nil && !strings.Contains(err.Error(), test.wantAdvice) {
			t.Errorf("%s: CheckKeys() = %v, want the advice %q", test.name, err, test.wantAdvice)
		}
	}
}

func TestCheckKeysWhileFilesAreUnavailable(t *testing.T) {
	for _, test := range []struct {
		name, path string
		diskErr    error
		want       error
	}{
		{"a new node has no database yet", "/db", fs.ErrNotExist, nil},
		{"a compaction has just deleted a table", tablePath, fs.ErrNotExist, nil},
		{"the directory is unreadable", "/db", fs.ErrPermission, fs.ErrPermission},
		{"a table is unreadable", tablePath, fs.ErrPermission, fs.ErrPermission},
	} {
		d := newDatabase(newKeys)
		writeFile(d.FS(), tablePath, content)
		d.BaseFS = errorfs.Wrap(d.BaseFS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Path == test.path {
				return test.diskErr
			}

			return nil
		}))

		if err := d.CheckKeys("/db"); !errors.Is(err, test.want) {
			t.Errorf("%s: CheckKeys() = %v, want %v", test.name, err, test.want)
		}
	}
}

// Each case encrypts a directory with one table. A nil error must leave the table under the new key.
func TestEncrypt(t *testing.T) {
	for _, test := range []struct {
		name          string
		writtenWith   *atrest.Keys
		keys          *atrest.Keys
		allowPlain    bool
		want          error
		wantRewritten bool
	}{
		{name: "after a rotation", writtenWith: oldKeys, keys: rotatedKeys, wantRewritten: true},
		{name: "a second time", writtenWith: newKeys, keys: rotatedKeys},
		{name: "for the first time", keys: newKeys, allowPlain: true, wantRewritten: true},
		{name: "an intruder's plain table", keys: newKeys, want: atrest.ErrNotEncrypted},
		{
			name:        "without the old key",
			writtenWith: oldKeys,
			keys:        newKeys,
			allowPlain:  true,
			want:        atrest.ErrMissingKey,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := newDatabase(test.writtenWith)
			writeFile(d.FS(), tablePath, content)
			writeFile(d.BaseFS, logPath, "") // left by a crash
			storedBefore := must(readFile(d.BaseFS, tablePath))
			d.Keys = test.keys

			if err := d.Encrypt("/db", test.allowPlain); !errors.Is(err, test.want) {
				t.Fatalf("Encrypt() = %v, want %v", err, test.want)
			}

			if got := must(readFile(d.BaseFS, tablePath)) != storedBefore; got != test.wantRewritten {
				t.Errorf("the table was rewritten = %t, want %t", got, test.wantRewritten)
			}

			if test.want != nil {
				return
			}

			d.Keys = newKeys
			if got, err := readFile(d.FS(), tablePath); got != content {
				t.Errorf("reading the table with the new key = %q, %v, want %q", got, err, content)
			}
		})
	}
}

// A rotation must not give a forged table a valid tag.
func TestEncryptRefusesAnAlteredTable(t *testing.T) {
	for name, offset := range map[string]int{"header": atrest.HeaderSize - 1, "content": atrest.HeaderSize + 5} {
		altered := oldKeys.Encrypt([]byte(content), "test/000001.sst")
		altered[offset] ^= 1
		d := newDatabase(rotatedKeys)
		writeFile(d.BaseFS, tablePath, string(altered))

		if err := d.Encrypt("/db", true); !disk.IsCorrupt(err) {
			t.Errorf("Encrypt(an altered %s) = %v, want corruption", name, err)
		}

		if must(readFile(d.BaseFS, tablePath)) != string(altered) {
			t.Errorf("Encrypt(an altered %s) replaced the table", name)
		}
	}
}

func TestCountByKey(t *testing.T) {
	d := newDatabase(nil)
	for path, stored := range map[string][]byte{
		"/db/000001.sst":     oldKeys.Encrypt(nil, ""),
		"/db/000002.sst":     newKeys.Encrypt(nil, ""),
		"/db/000003.sst":     newKeys.Encrypt(nil, ""),
		"/db/000004.sst":     []byte(content),
		"/db/000005.log":     nil,
		"/db/OPTIONS-000006": []byte("[Version]"),
	} {
		writeFile(d.BaseFS, path, string(stored))
	}

	want := cryptfs.KeyCounts{oldKeys.CurrentKeyID(): 1, newKeys.CurrentKeyID(): 2, cryptfs.PlainKeyID: 1}
	if got, err := d.CountByKey("/db"); err != nil || !maps.Equal(got, want) {
		t.Errorf("CountByKey() = %v, %v, want %v", got, err, want)
	}
}

// Unlike a log, a table is complete before anything refers to it, so no crash can shorten it.
func TestTruncatedTableIsCorrupt(t *testing.T) {
	d := newDatabase(newKeys)
	writeFile(d.FS(), tablePath, strings.Repeat(content, 1000))
	firstFrame := must(readFile(d.BaseFS, tablePath))[:atrest.FrameOffset(4096)]
	writeFile(d.BaseFS, tablePath, firstFrame)

	if err := d.Verify("/db"); !disk.IsCorrupt(err) {
		t.Errorf("Verify() = %v, want corruption", err)
	}
}
