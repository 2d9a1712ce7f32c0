package bundle

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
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
	// DataHome, if set, gets the data directory and its siblings, such as the audit log. Later installations remember it.
	DataHome string
	// Owner, if set, gets the files and DataHome. It also gets Dir, unless that is config.InstallDir, which stays root's.
	Owner *Owner
	// Pinned, if set, is the key of the service's pin. It counts in place of the installed manifest's key, which others could replace.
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
	KeptIn  string   `json:"keptIn,omitzero"`  // the directory with copies of Edited
}

// An installation is one call of Install.
type installation struct {
	*Bundle
	Target
	Installed
	old *Manifest      // nil for the first installation
	cfg *config.Config // the new one
}

// Install makes b the content of a node's directory, and leaves alone the files there that a node does not read.
//
// All checks run on a staged copy, so a refusal changes nothing. The directory may hold the data or be a mount point, so its files are
// replaced one by one. Meanwhile config.IncompleteFile keeps a node from starting with a mixture; repeating the call completes the work.
func (b *Bundle) Install(t Target) (done Installed, err error) {
	if t.Dir, err = filepath.Abs(t.Dir); err != nil {
		return done, err
	}
	if keydir.Exists(filepath.Join(t.Dir, "keys")) {
		return done, errors.New("--dir names a key directory, from which nothing runs; name a directory of the node's own")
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
	defer os.RemoveAll(in.path(stagingDir))
	for _, step := range []func() error{in.admit, in.stage, in.admitData, in.check, in.keepEdits, in.createDataHome, in.commit} {
		if err := step(); err != nil {
			return done, err
		}
	}
	return in.Installed, nil
}

func (in *installation) path(names ...string) string {
	return filepath.Join(in.Target.Dir, filepath.Join(names...))
}

// stage writes the files into stagingDir and loads them.
func (in *installation) stage() (err error) {
	if err := cmp.Or(os.RemoveAll(in.path(stagingDir)), in.Unpack(in.path(stagingDir))); err != nil {
		return err
	}
	if in.DataHome != "" {
		if in.DataHome, err = filepath.Abs(in.DataHome); err != nil {
			return err
		}
		err = keydir.Write(in.path(stagingDir, config.DataHomeFile), []byte(in.DataHome+"\n"))
	} else if remembered, missing := keydir.Read(in.path(config.DataHomeFile)); missing == nil {
		err = keydir.Write(in.path(stagingDir, config.DataHomeFile), remembered)
	} else if !errors.Is(missing, fs.ErrNotExist) {
		err = missing
	}
	if err != nil {
		return err
	}
	if in.cfg, err = config.LoadFor(in.path(stagingDir, config.File), in.Target.Dir); err == nil {
		in.DataDir = in.cfg.DataDir
	}
	return err
}

func (in *installation) check() error {
	if text := in.Files[config.File]; signedfile.IsSigned(text) {
		s, err := signedfile.Parse(config.File, text)
		if err != nil {
			return err
		}
		in.Pin = signedfile.Pin{Key: in.Keys[0].ID(), Serial: s.Serial, Subject: s.Subject}.String()
	}
	// The config key has signed the manifest, so the bundle may also switch the signature of node.yaml off.
	in.cfg.Source.Pin, in.cfg.Source.NoSerials = in.Pin, in.Pin == ""
	return in.Check(in.cfg)
}

// keepEdits copies the files that neither the installed bundle nor the new one accounts for, and notes which files must go.
func (in *installation) keepEdits() error {
	entries, err := os.ReadDir(in.Target.Dir)
	if err != nil {
		return err
	}
	edits := &Bundle{Files: map[string][]byte{}}
	for _, e := range entries {
		name := e.Name()
		if !config.IsFile(name) {
			continue
		}
		content, err := keydir.Read(in.path(name))
		if err != nil {
			return err
		}
		next, stays := in.Files[name]
		if !stays {
			in.Removed = append(in.Removed, name)
		}
		if installed := in.old != nil && slices.Contains(in.old.Digests, File{name, sm3.Sum(content)}); !installed && !bytes.Equal(content, next) {
			in.Edited, edits.Files[name] = append(in.Edited, name), content
		}
	}
	if in.Edited == nil {
		return nil
	}
	in.KeptIn = in.path(keydir.UnusedName(in.Target.Dir, "edited-%d", 1))
	return cmp.Or(edits.Unpack(in.KeptIn), atomicfile.SyncDir(in.Target.Dir))
}

// createDataHome gives the node a directory in which it can create the data directory and its siblings. A restore renames the data
// directory, which therefore cannot be a mount point itself.
func (in *installation) createDataHome() error {
	home := filepath.Dir(in.DataDir)
	if in.DataHome == "" && (in.Target.Dir != config.InstallDir || keydir.Exists(home)) {
		return nil
	}
	// The node's user must be able to pass through new parents.
	return cmp.Or(os.MkdirAll(filepath.Dir(home), 0o755), os.MkdirAll(home, 0o700), in.give(home))
}

func (in *installation) give(path string) error {
	if in.Owner == nil {
		return nil
	}
	return os.Lchown(path, in.Owner.UID, in.Owner.GID)
}

// commit moves the staged files into place. The manifest comes last, so that a repetition compares with the same installed bundle.
func (in *installation) commit() error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(in.Files)), func(name string) bool { return name == ManifestFile || name == config.File })
	names = slices.Insert(names, 0, config.File) // a running node checks a changed CA file against its signature
	var errs []error
	for _, name := range names {
		errs = append(errs, in.give(in.path(stagingDir, name)))
	}
	for _, name := range []string{config.DataHomeFile, ManifestFile} { // they stay the installer's, and hold no secret
		if keydir.Exists(in.path(stagingDir, name)) {
			names, errs = append(names, name), append(errs, os.Chmod(in.path(stagingDir, name), 0o644))
		}
	}
	if in.Target.Dir != config.InstallDir {
		errs = append(errs, in.give(in.Target.Dir))
	} else if in.Owner != nil {
		errs = append(errs, os.Chown(in.Target.Dir, 0, in.Owner.GID), os.Chmod(in.Target.Dir, 0o750))
	}
	if err := cmp.Or(errs...); err != nil {
		return err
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
		if err := os.Rename(in.path(stagingDir, name), in.path(name)); err != nil {
			return err
		}
	}
	if err := atomicfile.SyncDir(in.Target.Dir); err != nil {
		return err
	}
	return keydir.Remove(in.path(config.IncompleteFile))
}
