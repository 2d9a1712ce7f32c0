package cli

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A KeyDirLoader loads the key directory of a role.
type KeyDirLoader[T any] struct {
	FlagUsage string
	Load      func(dir string) (T, error)
}

// ProvinceKeyDir loads the key directory of a province.
var ProvinceKeyDir = KeyDirLoader[*province.Province]{FlagUsage: "the province's key directory", Load: province.Load}

// DirFlag adds --dir, whose default is the current directory.
func DirFlag(c *cobra.Command, usage string) *string { return c.Flags().String("dir", ".", usage) }

// RunLocked locks and loads dir, and calls action.
func (k KeyDirLoader[T]) RunLocked(c *cobra.Command, dir string, action func(T) error) error {
	if !keydir.Exists(dir) {
		_, err := k.Load(dir) // the error names the command that creates the directory
		return err
	}

	unlock, err := keydir.Lock(dir)
	if err != nil {
		return err
	}
	defer unlock()

	stopWait := ShowWait(c, phrase.New("reading the key directory"))
	contents, err := k.Load(dir)
	stopWait()
	if err != nil {
		return err
	}

	return action(contents)
}

// announceAndRunLocked is like RunLocked, but first prints the directory if c is a mutating
// command.
func (k KeyDirLoader[T]) announceAndRunLocked(c *cobra.Command, dir string, action func(T) error) error {
	if isMutating(c) && keydir.Exists(dir) {
		PrintTargetDir(c, dir)
	}

	return k.RunLocked(c, dir, action)
}

// WithLock adds --dir and runs action while that directory is locked.
func (k KeyDirLoader[T]) WithLock(c *cobra.Command, action func(loaded T, args []string) error) *cobra.Command {
	dir := DirFlag(c, k.FlagUsage)
	return SetAction(c, func(args []string) error {
		return k.announceAndRunLocked(c, *dir, func(loaded T) error { return action(loaded, args) })
	})
}

// WithLockAndProtector is like WithLock. It reads the passphrase before it takes the lock.
func (k KeyDirLoader[T]) WithLockAndProtector(
	c *cobra.Command,
	action func(loaded T, protector keyfile.Protector, args []string) error,
) *cobra.Command {
	ShowKeyFlags(c)
	dir := DirFlag(c, k.FlagUsage)
	return SetAction(c, func(args []string) error {
		protector, err := ReadProtector(c)
		if err != nil {
			return err
		}

		return k.announceAndRunLocked(c, *dir, func(loaded T) error { return action(loaded, protector, args) })
	})
}
