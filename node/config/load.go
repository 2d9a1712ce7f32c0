package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
)

// Load reads and checks the file at path. It fills in defaults, finds the files beside it, and
// resolves paths against its directory. It does not verify the signature; see CheckSignature.
func Load(path string) (*Config, error) {
	dir := filepath.Dir(path)
	if _, err := os.Lstat(filepath.Join(dir, IncompleteFile)); err == nil {
		return nil, fmt.Errorf("an installation into %s has not finished; run `hutong node install` again", dir)
	}

	return LoadForDir(path, dir)
}

// LoadForDir is like Load, but for files that will be moved into targetDir. It resolves paths and
// the default dataDir against targetDir.
func LoadForDir(path, targetDir string) (*Config, error) {
	f, err := os.Open(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; specify the file with --config, or install a bundle with `hutong node install`", err)
		}

		return nil, fmt.Errorf("opening the configuration: %w", err)
	}
	defer f.Close()

	data, err := userfile.ReadOpen(f, MaxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("reading the configuration: %w", err)
	}

	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}

	cfg, err := parse(data, dir)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}

	if targetDir, err = filepath.Abs(targetDir); err != nil {
		return nil, err
	}

	if cfg.DataDir == defaultDataDir(dir) {
		if cfg.DataDir, err = cfg.localDataDir(targetDir); err != nil {
			return nil, err
		}
	}

	for _, field := range append(
		cfg.Mirror.directoryFields(),
		&cfg.DataDir,
		&cfg.Federation.Directory,
		&cfg.Keys.Server,
		&cfg.Keys.PassphraseFile,
		&cfg.Backup.Dir,
		&cfg.Audit.Dir,
		&cfg.Audit.Checkpoint,
	) {
		if *field != "" && !filepath.IsAbs(*field) {
			*field = filepath.Join(targetDir, *field)
		}
	}

	if err := cfg.ApplyTuning(os.Getenv(TuningVariable)); err != nil {
		return nil, err
	}

	cfg.Keys.discoverKeyProtection(PassphraseFile, KeyServerSocket)
	cfg.SourceFile = SourceFile{Path: path, Text: data, Pin: os.Getenv(signedfile.PinEnvVar)}
	return cfg, nil
}

// localDataDir returns the data directory inside the directory that DataHomeFile names. Without
// that file, it returns the default for a configuration in dir.
func (c *Config) localDataDir(dir string) (string, error) {
	text, err := os.ReadFile(c.Path(DataHomeFile))
	if errors.Is(err, fs.ErrNotExist) {
		return defaultDataDir(dir), nil
	}

	parentDir := strings.TrimSpace(string(text))
	if err == nil && !filepath.IsAbs(parentDir) {
		err = fmt.Errorf("%s does not name a directory; run `hutong node install` again with --data-dir",
			c.Path(DataHomeFile))
	}

	return filepath.Join(parentDir, "data"), err
}

// Write atomically creates or replaces the file at path. It fails if Load would reject text.
func Write(path string, text []byte) error {
	return atomicfile.Replace(path, text, func(path string) error {
		_, err := Load(path)
		return err
	})
}

// Parse reads and checks a configuration without its directory. Paths stay as written, and only
// required files are named.
func Parse(data []byte) (*Config, error) { return parse(data, "") }

func parse(data []byte, dir string) (*Config, error) {
	var f configFile
	if err := Decode(data, &f); err != nil {
		return nil, err
	}

	if reflect.ValueOf(f).IsZero() {
		return nil, errors.New("the file is empty")
	}

	cfg, err := f.toConfig()
	if err := errors.Join(err, cfg.refuseSharedSettings()); err != nil {
		return nil, err
	}

	cfg.Dir = dir
	setDefault(&cfg.DataDir, defaultDataDir(cfg.Dir))
	if err := cfg.discoverFiles(); err != nil {
		return nil, err
	}

	if err := cfg.FillDefaultsAndCheck(); err != nil {
		return nil, err
	}

	return cfg, nil
}

// Override applies the settings in text and keeps all others. For a node it refuses shared
// settings. It leaves all other checks to Parse.
func (c *Config) Override(text []byte) error {
	var overrides configFile
	if err := Decode(text, &overrides); err != nil {
		return err
	}

	if c.Mirror == nil {
		if err := overrides.refuseSharedSettings(); err != nil {
			return err
		}
	}

	f := c.toFile()
	if err := Decode(text, f); err != nil {
		return err
	}

	merged, err := f.toConfig()
	if err == nil {
		*c = *merged
	}

	return err
}

// FillDefaultsAndCheck fills in the defaults and checks a configuration that was not read from a
// file. It must be called only once.
func (c *Config) FillDefaultsAndCheck() error {
	errs := new(validationErrors)
	if c.Mirror != nil {
		c.refuseNodeSettings(errs) // must run before the defaults are filled in
	}

	c.fillDefaults()
	c.fillFilePaths()
	if c.Mirror != nil {
		c.checkMirror(errs)
	} else {
		c.checkNode(errs)
	}

	return errs.err()
}
