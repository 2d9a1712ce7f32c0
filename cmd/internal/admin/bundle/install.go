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
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

const stagingDir = ".staging" // in the target, so that its files can be renamed into place

// A ServiceUser is the user and group of a service.
type ServiceUser struct{ UID, GID int }

// A Target says where and how to install a bundle.
type Target struct {
	Dir string
	// DataHome, if set, is the parent of the data directory and its siblings, such as the audit
	// log. Later installations remember it.
	DataHome string
	// Owner, if set, becomes the owner of the files and of DataHome. It also becomes the owner of
	// Dir, unless Dir is config.InstallDir, which remains owned by root.
	Owner *ServiceUser
	// PinnedKeyID, if set, is the key in the service's pin. It takes precedence over the key in the
	// installed manifest, which other users could replace.
	PinnedKeyID       trust.KeyID
	AllowNewConfigKey bool // accept a different config key
	AllowReplaceNode  bool // accept the bundle of a different node, if the installed node has no data left
	// CheckConfig opens the files of the new configuration. Nothing is replaced unless it succeeds.
	// It leaves the passphrase and the key server that opened them in the configuration's Keys.
	CheckConfig func(*config.Config) error
	// MoveData converts the node's data if the new configuration pins a different federation. It runs
	// after all checks, and no file is replaced unless it succeeds. If it is nil, such a bundle is refused.
	MoveData func(*config.Config) error
}

// InstallResult describes a finished installation.
type InstallResult struct {
	Dir     string   `json:"dir"`
	DataDir string   `json:"dataDir"`
	Pin     string   `json:"pin,omitzero"`     // set if the configuration is signed
	Removed []string `json:"removed,omitzero"` // files that the bundle no longer has
	Edited  []string `json:"edited,omitzero"`  // files that were changed or added on the machine
	KeptIn  string   `json:"keptIn,omitzero"`  // the directory with copies of Edited and KeptKeys

	KeptKeys   []string `json:"keptKeys,omitzero"`   // subject keys and newest keys that may be missing from the bundle
	FormerData string   `json:"formerData,omitzero"` // after a move to a different federation, the pilot's data
}

// An installation holds the state of one call to Install.
type installation struct {
	*Bundle
	Target
	InstallResult
	// dirRoot confines file access to Dir, whose owner may create links at any time. The root user
	// must not read or change anything outside Dir through those links.
	dirRoot *os.Root
	// oldManifest is nil for the first installation.
	oldManifest *Manifest
	newCfg      *config.Config
}

// Install makes b the content of a node's directory, and leaves alone the files there that a node
// does not read.
//
// All checks run on a staged copy, so a refusal changes nothing. The directory may hold the data or
// be a mount point, so its files are replaced one by one. Meanwhile config.IncompleteFile keeps a
// node from starting with a mixture of old and new files; calling Install again completes an
// interrupted installation.
func (b *Bundle) Install(target Target) (result InstallResult, err error) {
	if target.Dir, err = filepath.Abs(target.Dir); err != nil {
		return result, err
	}

	if keydir.Exists(filepath.Join(target.Dir, "keys")) {
		return result, errors.New("--dir is a key directory, from which nodes cannot run; specify a separate directory for the node")
	}

	if err := os.MkdirAll(target.Dir, 0o700); err != nil {
		return result, err
	}

	unlock, err := keydir.Lock(target.Dir)
	if err != nil {
		return result, err
	}
	defer unlock()

	inst := &installation{Bundle: b, Target: target, InstallResult: InstallResult{Dir: target.Dir}}
	if inst.dirRoot, err = os.OpenRoot(target.Dir); err != nil {
		return result, err
	}

	defer inst.dirRoot.Close()
	defer inst.dirRoot.RemoveAll(stagingDir)

	for _, step := range []func() error{
		inst.checkManifest,
		inst.stageFiles,
		inst.checkDataDir,
		inst.checkStagedConfig,
		inst.checkKeys,
		inst.backUpLocalFiles,
		inst.createDataHome,
		inst.moveData,
		inst.commitStagedFiles,
	} {
		if err := step(); err != nil {
			return result, err
		}
	}

	return inst.InstallResult, nil
}

func (in *installation) path(names ...string) string {
	return filepath.Join(in.Target.Dir, filepath.Join(names...))
}

// readFile returns the content of a file in Dir. It does not follow links.
func (in *installation) readFile(name string) ([]byte, error) {
	info, err := in.dirRoot.Lstat(name)
	if err == nil && (!info.Mode().IsRegular() || info.Size() > keydir.MaxFileBytes) {
		return nil, fmt.Errorf("%s is a link or a special file, or is too large to be a node's file; find out who put it there, delete it, and run the command again",
			in.path(name))
	}

	return in.dirRoot.ReadFile(name)
}

// writeSubdir creates a subdirectory of Dir with private files.
func (in *installation) writeSubdir(dir string, files map[string][]byte) error {
	if runtime.GOOS == "windows" { // modes do not make a file private there
		return (&Bundle{Files: files}).Unpack(in.path(dir))
	}

	if err := in.dirRoot.Mkdir(dir, 0o700); err != nil {
		return err
	}

	for name, content := range files {
		f, err := in.dirRoot.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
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

func stagedPath(name string) string { return filepath.Join(stagingDir, name) }

// stageFiles writes the files into stagingDir and loads them.
func (in *installation) stageFiles() (err error) {
	files := maps.Clone(in.Files)
	if in.DataHome != "" {
		if in.DataHome, err = filepath.Abs(in.DataHome); err != nil {
			return err
		}

		files[config.DataHomeFile] = []byte(in.DataHome + "\n")
	} else if savedDataHome, err := in.readFile(config.DataHomeFile); err == nil {
		files[config.DataHomeFile] = savedDataHome
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if err := in.dirRoot.RemoveAll(stagingDir); err != nil {
		return err
	}

	if err := in.writeSubdir(stagingDir, files); err != nil {
		return err
	}

	if in.newCfg, err = config.LoadForDir(in.path(stagingDir, config.NodeFile), in.Target.Dir); err == nil {
		in.DataDir = in.newCfg.DataDir
	}

	return err
}

func (in *installation) checkStagedConfig() error {
	if text := in.Files[config.NodeFile]; signedfile.IsSigned(text) {
		signedConfig, err := signedfile.Parse(config.NodeFile, text)
		if err != nil {
			return err
		}

		in.Pin = signedfile.Pin{
			KeyID:     in.Keys[0].ID(),
			MinSerial: signedConfig.Serial,
			Subject:   signedConfig.Subject,
		}.String()
	}

	// The config key has signed the manifest, so the bundle may also switch the signature of
	// node.yaml off.
	in.newCfg.SourceFile.Pin = in.Pin
	in.newCfg.SourceFile.IgnoreSerials = in.Pin == ""
	err := in.CheckConfig(in.newCfg)
	if errors.Is(err, atrest.ErrMissingKey) { // an old bundle is a likelier cause than corrupt data
		if keysErr := in.checkKeys(); keysErr != nil {
			return keysErr
		}
	}

	return err
}

// backUpLocalFiles copies the files that match neither the installed bundle nor the new one, and
// the keys that could be lost. It also records which files must be removed.
func (in *installation) backUpLocalFiles() error {
	entries, err := os.ReadDir(in.Target.Dir)
	if err != nil {
		return err
	}

	backups := map[string][]byte{}
	for _, e := range entries {
		name := e.Name()
		if !config.IsKnownFile(name) {
			continue
		}

		content, err := in.readFile(name)
		if err != nil {
			return err
		}

		newContent, isInBundle := in.Files[name]
		if !isInBundle {
			in.Removed = append(in.Removed, name)
		}

		isUnmodified := in.oldManifest != nil &&
			slices.Contains(in.oldManifest.Digests, FileDigest{name, sm3.Sum(content)})
		if !isUnmodified && !bytes.Equal(content, newContent) {
			in.Edited = append(in.Edited, name)
			backups[name] = content
		} else if slices.Contains(in.KeptKeys, name) {
			backups[name] = content
		}
	}

	if len(backups) == 0 {
		return nil
	}

	backupDir := keydir.UnusedName(in.Target.Dir, "edited-%d", 1)
	in.KeptIn = in.path(backupDir)
	if err := in.writeSubdir(backupDir, backups); err != nil {
		return err
	}

	return atomicfile.SyncDir(in.Target.Dir)
}

// createDataHome gives the node a directory in which it can create the data directory and its
// siblings. A restore renames the data directory, which therefore cannot be a mount point itself.
func (in *installation) createDataHome() error {
	dataHome := filepath.Dir(in.DataDir)
	if in.DataHome == "" && (in.Target.Dir != config.InstallDir || keydir.Exists(dataHome)) {
		return nil
	}

	// The node's user must be able to traverse newly created parent directories.
	if err := os.MkdirAll(filepath.Dir(dataHome), 0o755); err != nil {
		return err
	}

	if err := os.MkdirAll(dataHome, 0o700); err != nil {
		return err
	}

	return in.setOwner(os.Lchown, dataHome)
}

func (in *installation) setOwner(chown func(string, int, int) error, path string) error {
	if in.Owner == nil {
		return nil
	}

	return chown(path, in.Owner.UID, in.Owner.GID)
}

// commitStagedFiles moves the staged files into place. The manifest comes last, so that a retry
// compares against the same installed bundle.
func (in *installation) commitStagedFiles() error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(in.Files)), func(name string) bool {
		return name == ManifestFile || name == config.NodeFile
	})

	names = slices.Insert(names, 0, config.NodeFile) // a running node checks a changed CA file against its signature
	for _, name := range names {
		if err := in.setOwner(in.dirRoot.Lchown, stagedPath(name)); err != nil {
			return err
		}
	}

	// These files remain owned by the installing user, and contain no secrets.
	for _, name := range []string{config.DataHomeFile, ManifestFile} {
		if keydir.Exists(in.path(stagingDir, name)) {
			names = append(names, name)
			if err := in.dirRoot.Chmod(stagedPath(name), 0o644); err != nil {
				return err
			}
		}
	}

	if in.Target.Dir != config.InstallDir {
		if err := in.setOwner(os.Lchown, in.Target.Dir); err != nil {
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

	if err := keydir.WriteFile(in.path(config.IncompleteFile), nil); err != nil {
		return err
	}

	obsoletePaths := []string{}
	for _, name := range in.Removed {
		obsoletePaths = append(obsoletePaths, in.path(name))
	}

	if in.Pin == "" && keydir.Exists(in.newCfg.SerialsFile()) {
		obsoletePaths = append(obsoletePaths, in.newCfg.SerialsFile())
	}

	for _, path := range obsoletePaths {
		if err := keydir.RemoveFile(path); err != nil {
			return err
		}
	}

	for _, name := range names {
		if err := in.dirRoot.Rename(stagedPath(name), name); err != nil {
			return err
		}
	}

	if err := atomicfile.SyncDir(in.Target.Dir); err != nil {
		return err
	}

	return keydir.RemoveFile(in.path(config.IncompleteFile))
}
