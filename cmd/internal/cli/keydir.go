package cli

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// A KeyDir describes the key directory of a role.
type KeyDir[T any] struct {
	FlagUsage string
	Load      func(dir string) (T, error)
}

// ProvinceDir is the key directory of a province.
var ProvinceDir = KeyDir[*province.Province]{FlagUsage: "the province's key directory", Load: province.Load}

// DirFlag adds --dir, whose default is the current directory.
func DirFlag(c *cobra.Command, usage string) *string { return c.Flags().String("dir", ".", usage) }

// RunLocked locks and loads dir, and calls action.
func (k KeyDir[T]) RunLocked(dir string, action func(T) error) error {
	if !keydir.Exists(dir) {
		_, err := k.Load(dir) // the error names the command that creates the directory
		return err
	}

	unlock, err := keydir.Lock(dir)
	if err != nil {
		return err
	}
	defer unlock()

	contents, err := k.Load(dir)
	if err != nil {
		return err
	}

	return action(contents)
}

// run is like RunLocked, but first prints the directory if c is a mutating command.
func (k KeyDir[T]) run(c *cobra.Command, dir string, action func(T) error) error {
	if isMutating(c) && keydir.Exists(dir) {
		PrintDir(c, dir)
	}

	return k.RunLocked(dir, action)
}

// WithLock adds --dir and runs action while that directory is locked.
func (k KeyDir[T]) WithLock(c *cobra.Command, action func(loaded T, args []string) error) *cobra.Command {
	dir := DirFlag(c, k.FlagUsage)
	return SetAction(c, func(args []string) error {
		return k.run(c, *dir, func(loaded T) error { return action(loaded, args) })
	})
}

// WithKeys is like WithLock. It reads the passphrase before it takes the lock.
func (k KeyDir[T]) WithKeys(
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

		return k.run(c, *dir, func(loaded T) error { return action(loaded, protector, args) })
	})
}
