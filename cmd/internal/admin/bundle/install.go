package bundle

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

const stagingDir = ".staging" // in the target, so that its files can be renamed into place

// An Owner is the user and group of a service.
type Owner struct{ UID, GID int }

// A Target says where and how to install a bundle.
type Target struct {
	Dir string
	// DataHome, if set, gets the data directory and its siblings, such as the audit log. Later
	// installations remember it.
	DataHome string
	// Owner, if set, gets the files and DataHome. It also gets Dir, unless that is
	// config.InstallDir, which stays root's.
	Owner *Owner
	// Pinned, if set, is the key of the service's pin. It counts in place of the installed
	// manifest's key, which others could replace.
	Pinned  trust.KeyID
	NewKey  bool // accept another config key
	Replace bool // accept the bundle of another node, if the installed one has no data left
	// Check opens the files of the new configuration. Nothing is replaced unless it succeeds.
	Check func(*config.Config) error
}

// Installed describes a finished installation.
type Installed struct {
	Dir     string   `json:"dir"`
	DataDir string   `json:"dataDir"`
	Pin     string   `json:"pin,omitzero"`     // of a signed configuration
	Removed []string `json:"removed,omitzero"` // files that the bundle no longer has
	Edited  []string `json:"edited,omitzero"`  // files that were changed or added on the machine
	KeptIn  string   `json:"keptIn,omitzero"`  // the directory with copies of Edited and SubjectKeys

	SubjectKeys []string `json:"subjectKeys,omitzero"` // files of subject keys that the bundle may lack
}

// An installation is one call of Install.
type installation struct {
	*Bundle
	Target
	Installed
	// Dir, whose owner may lay links at any time; nothing that root reads or changes through them
	// may lie outside
	root *os.Root
	// nil for the first installation
	old *Manifest
	// the new one
	cfg *config.Config
}

// Install makes b the content of a node's directory, and leaves alone the files there that a node
// does not read.
//
// All checks run on a staged copy, so a refusal changes nothing. The directory may hold the data or
// be a mount point, so its files are replaced one by one. Meanwhile config.IncompleteFile keeps a
// node from starting with a mixture; repeating the call completes the work.
func (b *Bundle) Install(t Target) (done Installed, err error) {
	if t.Dir, err = filepath.Abs(t.Dir); err != nil {
		return done, err
	}

	if keydir.Exists(filepath.Join(t.Dir, "keys")) {
		return done, errors.New(
			"--dir names a key directory, from which nothing runs; name a directory of the node's own",
		)
	}

	if err := os.MkdirAll(t.Dir, 0o700); err != nil {
		return done, err
	}

	unlock, err := keydir.Lock(t.Dir)
	if err != nil {
		return done, err
	}
	defer unlock()

	in := &installation{Bundle: b, Target: t, Installed: Installed{Dir: t.Dir}}
	if in.root, err = os.OpenRoot(t.Dir); err != nil {
		return done, err
	}

	defer in.root.Close()
	defer in.root.RemoveAll(stagingDir)

	for _, step := range []func() error{
		in.admit, in.stage, in.admitData, in.check, in.keepEdits, in.createDataHome, in.commit,
	} {
		if err := step(); err != nil {
			return done, err
		}
	}

	return in.Installed, nil
}

func (in *installation) path(names ...string) string {
	return filepath.Join(in.Target.Dir, filepath.Join(names...))
}

// read returns the content of a file in Dir. It follows no link.
func (in *installation) read(name string) ([]byte, error) {
	if info, err := in.root.Lstat(name); err == nil && (!info.Mode().IsRegular() || info.Size() > keydir.MaxFileBytes) {
		return nil, fmt.Errorf(
			"%s is a link or no file of a node; find out who put it there, delete it, and repeat the command",
			in.path(name),
		)
	}

	return in.root.ReadFile(name)
}

// write creates a subdirectory of Dir with private files.
func (in *installation) write(dir string, files map[string][]byte) error {
	if runtime.GOOS == "windows" { // modes do not make a file private there
		return (&Bundle{Files: files}).Unpack(in.path(dir))
	}

	if err := in.root.Mkdir(dir, 0o700); err != nil {
		return err
	}

	for name, content := range files {
		f, err := in.root.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}

		_, err = f.Write(content)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}

	return atomicfile.SyncDir(in.path(dir))
}

func staged(name string) string { return filepath.Join(stagingDir, name) }

// stage writes the files into stagingDir and loads them.
func (in *installation) stage() (err error) {
	files := maps.Clone(in.Files)
	if in.DataHome != "" {
		if in.DataHome, err = filepath.Abs(in.DataHome); err != nil {
			return err
		}

		files[config.DataHomeFile] = []byte(in.DataHome + "\n")
	} else if remembered, err := in.read(config.DataHomeFile); err == nil {
		files[config.DataHomeFile] = remembered
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if err := in.root.RemoveAll(stagingDir); err != nil {
		return err
	}

	if err := in.write(stagingDir, files); err != nil {
		return err
	}

	if in.cfg, err = config.LoadForDir(in.path(stagingDir, config.NodeFile), in.Target.Dir); err == nil {
		in.DataDir = in.cfg.DataDir
	}

	return err
}

func (in *installation) check() error {
	if text := in.Files[config.NodeFile]; signedfile.IsSigned(text) {
		s, err := signedfile.Parse(config.NodeFile, text)
		if err != nil {
			return err
		}

		in.Pin = signedfile.Pin{Key: in.Keys[0].ID(), MinSerial: s.Serial, Subject: s.Subject}.String()
	}

	// The config key has signed the manifest, so the bundle may also switch the signature of
	// node.yaml off.
	in.cfg.Source.Pin = in.Pin
	in.cfg.Source.IgnoreSerials = in.Pin == ""
	return in.Check(in.cfg)
}

// keepEdits copies the files that neither the installed bundle nor the new one accounts for, and
// the subject keys that could be lost. It notes which files must go.
func (in *installation) keepEdits() error {
	entries, err := os.ReadDir(in.Target.Dir)
	if err != nil {
		return err
	}

	edits := map[string][]byte{}
	for _, e := range entries {
		name := e.Name()
		if !config.IsKnownFile(name) {
			continue
		}

		content, err := in.read(name)
		if err != nil {
			return err
		}

		next, stays := in.Files[name]
		if !stays {
			in.Removed = append(in.Removed, name)
		}

		installed := in.old != nil && slices.Contains(in.old.Digests, File{name, sm3.Sum(content)})
		if !installed && !bytes.Equal(content, next) {
			in.Edited = append(in.Edited, name)
			edits[name] = content
		} else if in.mayLoseSubjectKey(name) {
			in.SubjectKeys = append(in.SubjectKeys, name)
			edits[name] = content
		}
	}

	if len(edits) == 0 {
		return nil
	}

	dir := keydir.UnusedName(in.Target.Dir, "edited-%d", 1)
	in.KeptIn = in.path(dir)
	if err := in.write(dir, edits); err != nil {
		return err
	}

	return atomicfile.SyncDir(in.Target.Dir)
}

// createDataHome gives the node a directory in which it can create the data directory and its
// siblings. A restore renames the data directory, which therefore cannot be a mount point itself.
func (in *installation) createDataHome() error {
	home := filepath.Dir(in.DataDir)
	if in.DataHome == "" && (in.Target.Dir != config.InstallDir || keydir.Exists(home)) {
		return nil
	}

	// The node's user must be able to pass through new parents.
	if err := os.MkdirAll(filepath.Dir(home), 0o755); err != nil {
		return err
	}

	if err := os.MkdirAll(home, 0o700); err != nil {
		return err
	}

	return in.give(os.Lchown, home)
}

func (in *installation) give(chown func(string, int, int) error, path string) error {
	if in.Owner == nil {
		return nil
	}

	return chown(path, in.Owner.UID, in.Owner.GID)
}

// commit moves the staged files into place. The manifest comes last, so that a repetition compares
// with the same installed bundle.
func (in *installation) commit() error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(in.Files)), func(name string) bool {
		return name == ManifestFile || name == config.NodeFile
	})

	names = slices.Insert(names, 0, config.NodeFile) // a running node checks a changed CA file against its signature
	for _, name := range names {
		if err := in.give(in.root.Lchown, staged(name)); err != nil {
			return err
		}
	}

	for _, name := range []string{config.DataHomeFile, ManifestFile} { // they stay the installer's, and hold no secret
		if keydir.Exists(in.path(stagingDir, name)) {
			names = append(names, name)
			if err := in.root.Chmod(staged(name), 0o644); err != nil {
				return err
			}
		}
	}

	if in.Target.Dir != config.InstallDir {
		if err := in.give(os.Lchown, in.Target.Dir); err != nil {
			return err
		}
	} else if in.Owner != nil {
		if err := os.Chown(in.Target.Dir, 0, in.Owner.GID); err != nil {
			return err
		}

		if err := os.Chmod(in.Target.Dir, 0o750); err != nil {
			return err
		}
	}

	if err := keydir.Write(in.path(config.IncompleteFile), nil); err != nil {
		return err
	}

	obsolete := []string{}
	for _, name := range in.Removed {
		obsolete = append(obsolete, in.path(name))
	}

	if in.Pin == "" && keydir.Exists(in.cfg.SerialsFile()) {
		obsolete = append(obsolete, in.cfg.SerialsFile())
	}

	for _, path := range obsolete {
		if err := keydir.Remove(path); err != nil {
			return err
		}
	}

	for _, name := range names {
		if err := in.root.Rename(staged(name), name); err != nil {
			return err
		}
	}

	if err := atomicfile.SyncDir(in.Target.Dir); err != nil {
		return err
	}

	return keydir.Remove(in.path(config.IncompleteFile))
}
