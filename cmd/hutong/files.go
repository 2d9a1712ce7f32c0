package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
)

// tokenVariable is the environment variable with the access token when no file is named.
const tokenVariable = "HUTONG_TOKEN"

// maxCredential is the largest credential, text or file. A node has limits of its own.
const maxCredential = formats.MaxFile

// changing loads a folder while nobody else changes it and calls do.
func changing[T any](dir string, load func(dir string) (T, error), do func(T) error) error {
	if !keydir.Exists(dir) {
		_, err := load(dir) // it says what makes the folder
		return err
	}
	unlock, err := keydir.Lock(dir)
	if err != nil {
		return err
	}
	defer unlock()
	f, err := load(dir)
	if err != nil {
		return err
	}
	return do(f)
}

// loadStopped reads the configuration of a stopped node whose data folder is to be worked on. What is made there has to be
// the node's own, so it is refused to root where the node runs as another user.
func loadStopped(file string) (*config.Config, error) {
	cfg, err := config.Load(file)
	if err != nil {
		return nil, err
	}
	return cfg, keydir.CheckUser(cfg.DataDir)
}

// token returns the access token from a file that its owner alone can read, or from the environment.
func token(file string) (string, error) {
	text := os.Getenv(tokenVariable)
	if file != "" {
		data, err := keyfile.Read(file)
		if err != nil {
			return "", err
		}
		text = string(data)
	}
	if text = strings.TrimSpace(text); text == "" {
		return "", errors.New("no access token: set " + tokenVariable + " or name a --token-file; `hutong province token add` makes one")
	}
	return text, nil
}

// credentialText returns the credential that an argument names: its text, a file that holds it, or - for standard
// input. Spaces are part of some codes; only line ends at the end are dropped.
func (a *app) credentialText(argument string) (string, error) {
	if argument == "-" {
		return readCredential(a.in)
	}
	f, err := os.Open(argument)
	if err == nil {
		defer f.Close()
		return readCredential(f)
	}
	if isText(argument) {
		return argument, nil
	}
	return "", fmt.Errorf("%.60q is neither a file nor the text of a credential, such as HT1:…; - reads standard input", argument)
}

// isText reports whether an argument looks like a credential's text: a code's prefix, or an SD-JWT.
func isText(argument string) bool {
	return len(argument) > 3 && (argument[3] == ':' || strings.HasPrefix(argument[3:], "：")) || strings.Contains(argument, "~")
}

func readCredential(r io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxCredential+1))
	if err != nil {
		return "", fmt.Errorf("reading the credential: %w", err)
	}
	if len(data) > maxCredential {
		return "", trust.Refuse(trust.TooLarge, "the credential has more than %d bytes", maxCredential)
	}
	if formats.IsFile(string(data)) {
		return string(data), nil
	}
	return strings.TrimRight(strings.TrimPrefix(string(data), "\ufeff"), "\r\n"), nil // as editors write text
}
