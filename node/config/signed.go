package config

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"reflect"

	"github.com/hutong-project/hutong/node/security/signedfile"
)

// A Source is the file from which Load read a configuration.
type Source struct {
	Path   string
	Text   []byte
	Pin    string               // from signedfile.PinVariable
	Signed *signedfile.Verifier // set by CheckSignature; nil if the node does not use signed files
}

// Subject returns the subject of the configuration's signature.
func (c *Config) Subject() string { return "node/" + c.Node }

// CheckSignature verifies the text that Load read and the CA files, and sets Source.Signed. It writes nothing, and fails like
// signedfile.Open. The serials lie beside the data directory, so that a restore keeps them.
func (c *Config) CheckSignature() (err error) {
	s := &c.Source
	s.Signed, err = signedfile.Open(signedfile.Config{
		Path: s.Path, Subject: c.Subject(), Text: s.Text, Pin: s.Pin, Serials: filepath.Clean(c.DataDir) + ".serials",
	})
	return err
}

// CAFiles returns the values of all settings named ca. It finds them by name, so that the signature also covers a new one.
func (c *Config) CAFiles() []string { return caFiles(reflect.ValueOf(c)) }

func caFiles(v reflect.Value) (files []string) {
	if v = reflect.Indirect(v); v.Kind() != reflect.Struct {
		return nil
	}
	for field, value := range v.Fields() {
		switch {
		case field.Name == "CA" && value.String() != "":
			files = append(files, value.String())
		case field.IsExported() && field.Tag.Get("yaml") != "-":
			files = append(files, caFiles(value)...)
		}
	}
	return files
}

// LoadChecked is Load followed by CheckSignature.
func LoadChecked(path string) (*Config, error) {
	cfg, err := Load(path)
	if err == nil {
		err = cfg.CheckSignature()
	}
	if err != nil {
		return nil, err
	}
	return cfg, nil
}

// ReadRoots reads the PEM certificates in the file that a setting names. Without a file it returns nil, which means the system's roots.
func (c *Config) ReadRoots(setting, file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file)
	if err == nil {
		err = c.Source.Signed.CheckCovered(file, text)
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", setting, err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("reading %s: %s contains no usable PEM certificate", setting, file)
	}
	return roots, nil
}
