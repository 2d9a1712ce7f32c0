//go:build integration

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hutong-project/hutong/node/config"
)

// A typist answers each question on a terminal with the next line.
type typist struct {
	keyboard *os.File
	lines    []string
}

func (p *typist) Write(text []byte) (int, error) {
	if strings.HasSuffix(string(text), ": ") && len(p.lines) > 0 {
		if _, err := p.keyboard.WriteString(p.lines[0] + "\n"); err != nil {
			return 0, err
		}

		p.lines = p.lines[1:]
	}

	return len(text), nil
}

// openTerminal returns both ends of a new terminal.
func openTerminal(t *testing.T) (keyboard, program *os.File) {
	t.Helper()
	open := func(path string) *os.File {
		f, err := os.OpenFile(path, os.O_RDWR|unix.O_NOCTTY, 0)
		if err != nil {
			t.Fatal(err)
		}

		t.Cleanup(func() { _ = f.Close() })
		return f
	}

	keyboard = open("/dev/ptmx")
	if err := unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}

	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}

	return keyboard, open(fmt.Sprintf("/dev/pts/%d", n))
}

// A missing passphrase is read from the terminal, twice for new keys.
func TestPassphraseIsAsked(t *testing.T) {
	const long = "twelve chars"
	t.Setenv("HUTONG_PASSPHRASE", "")
	for _, c := range []struct {
		name  string
		typed []string
		isNew bool
		want  string // "": an error
	}{
		{"of keys that exist", []string{"one"}, false, "one"},
		{"of new keys", []string{long, long}, true, long},
		{"of new keys, too short at first", []string{"one", long, long}, true, long},
		{"of new keys, mistyped", []string{long, "two"}, true, ""},
		{"nothing", []string{""}, false, ""},
	} {
		keyboard, program := openTerminal(t)
		p := &typist{keyboard, c.typed}
		root := Root()
		root.SetContext(t.Context())
		root.SetIn(program)
		root.SetErr(p)
		got, err := ReadPassphrase(root, c.isNew)
		if string(got) != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: ReadPassphrase() = %q, %v, want %q", c.name, got, err, c.want)
		}

		if len(p.lines) > 0 {
			t.Errorf("%s: the lines %q were not asked for", c.name, p.lines)
		}
	}
}

func TestNodePromptsUntilInterrupted(t *testing.T) {
	t.Setenv("HUTONG_PASSPHRASE", "")
	keyboard, program := openTerminal(t)
	ctx, interrupt := context.WithCancel(t.Context())
	root := Root()
	root.SetContext(ctx)
	root.SetIn(program)
	root.SetErr(&typist{keyboard, []string{"one"}})
	var cfg config.Config
	if err := ReadNodePassphrase(root, &cfg); err != nil || string(cfg.Keys.Passphrase) != "one" {
		t.Errorf("ReadNodePassphrase() = %q, %v, want one", cfg.Keys.Passphrase, err)
	}

	interrupt()
	root.SetErr(io.Discard)
	for _, err := range []error{ReadNodePassphrase(root, &cfg), Confirm(root, false, "Sign this?")} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("an interrupted prompt returns %v", err)
		}
	}
}
