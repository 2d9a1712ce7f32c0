package config

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
)

// Load reads and checks the file at path. It fills in defaults, finds the files beside it, and
// resolves paths against its directory. It leaves the signature to CheckSignature.
func Load(path string) (*Config, error) {
	dir := filepath.Dir(path)
	if _, err := os.Lstat(filepath.Join(dir, IncompleteFile)); err == nil {
		return nil, fmt.Errorf("an installation into %s has not finished; repeat `hutong node install`", dir)
	}

	return LoadFor(path, dir)
}

// LoadFor is Load for files that will be moved into the directory final. It resolves paths and the
// default of dataDir against that.
func LoadFor(path, final string) (*Config, error) {
	f, err := os.Open(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; name it with --config, or install a bundle with `hutong node install`", err)
		}

		return nil, fmt.Errorf("opening the configuration: %w", err)
	}
	defer f.Close()

	data, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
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

	if final, err = filepath.Abs(final); err != nil {
		return nil, err
	}

	if cfg.DataDir == defaultDataDir(dir) {
		if cfg.DataDir, err = cfg.localDataDir(final); err != nil {
			return nil, err
		}
	}

	for _, p := range append(
		cfg.Mirror.directories(),
		&cfg.DataDir,
		&cfg.Federation.Directory,
		&cfg.Keys.Server,
		&cfg.Keys.PassphraseFile,
		&cfg.Audit.Dir,
		&cfg.Audit.Checkpoint,
	) {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(final, *p)
		}
	}

	if err := cfg.Tune(os.Getenv(TuningVariable)); err != nil {
		return nil, err
	}

	cfg.Keys.findProtector(PassphraseFile, KeyServerSocket)
	cfg.Source = Source{Path: path, Text: data, Pin: os.Getenv(signedfile.PinVariable)}
	return cfg, nil
}

// localDataDir returns the data directory below that of DataHomeFile, or else the default for a
// configuration in dir.
func (c *Config) localDataDir(dir string) (string, error) {
	text, err := os.ReadFile(c.Path(DataHomeFile))
	if errors.Is(err, fs.ErrNotExist) {
		return defaultDataDir(dir), nil
	}

	home := strings.TrimSpace(string(text))
	if err == nil && !filepath.IsAbs(home) {
		err = fmt.Errorf("%s names no directory; repeat `hutong node install` with --data-dir", c.Path(DataHomeFile))
	}

	return filepath.Join(home, "data"), err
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
	var f file
	if err := Decode(data, &f); err != nil {
		return nil, err
	}

	if reflect.ValueOf(f).IsZero() {
		return nil, errors.New("the file is empty")
	}

	c, err := f.config()
	if err := errors.Join(err, c.refuseShared()); err != nil {
		return nil, err
	}

	c.Dir = dir
	setDefault(&c.DataDir, defaultDataDir(c.Dir))
	if err := c.findFiles(); err != nil {
		return nil, err
	}

	if err := c.Complete(); err != nil {
		return nil, err
	}

	return c, nil
}

// Override sets the settings that text has, and keeps the others. It refuses the shared settings of
// a node, and leaves all other checks to Parse.
func (c *Config) Override(text []byte) error {
	var only file
	if err := Decode(text, &only); err != nil {
		return err
	}

	if c.Mirror == nil {
		if err := only.refuseShared(); err != nil {
			return err
		}
	}

	f := c.file()
	if err := Decode(text, f); err != nil {
		return err
	}

	next, err := f.config()
	if err == nil {
		*c = *next
	}

	return err
}

// Complete fills in the defaults and checks a configuration that was not read from a file. It must
// be called only once.
func (c *Config) Complete() error {
	p := new(problems)
	if c.Mirror != nil {
		c.refuseNodeSettings(p) // before the defaults
	}

	c.fill()
	c.fillSlots()
	if c.Mirror != nil {
		c.checkMirror(p)
	} else {
		c.checkNode(p)
	}

	return p.err()
}
