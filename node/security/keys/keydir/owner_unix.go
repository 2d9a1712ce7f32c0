//go:build unix

package keydir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// CheckUser fails if the process runs as root and dir belongs to another user, who could not read
// the files that root creates. If dir does not exist, it checks the nearest parent. File
// permissions keep out all other users.
func CheckUser(dir string) error {
	owner, dir, err := otherOwner(dir)
	if owner == nil {
		return err
	}

	name := strconv.Itoa(int(owner.Uid))
	if u, err := user.LookupId(name); err == nil {
		name = u.Username
	}

	line := slices.Clone(os.Args)
	for i, arg := range line {
		if !plainWord.MatchString(arg) {
			line[i] = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
	}

	return fmt.Errorf("%s belongs to %s, who could not read files that root creates there; run `runuser -u %s -- %s`",
		dir, name, name, strings.Join(line, " "))
}

// plainWord matches the arguments that a shell needs no quotes for.
var plainWord = regexp.MustCompile(`^[\pL\d_./:=,@+-]+$`)

// BecomeOwner makes the process run as the user and group of dir, for good, where CheckUser would
// fail. Open files stay usable.
func BecomeOwner(dir string) error {
	owner, _, err := otherOwner(dir)
	if owner == nil {
		return err
	}

	// The user comes last, because only root may change the groups.
	err = errors.Join(syscall.Setgroups(nil), syscall.Setgid(int(owner.Gid)), syscall.Setuid(int(owner.Uid)))
	if err != nil {
		return fmt.Errorf("becoming the owner of %s: %w", dir, err)
	}

	return nil
}

// otherOwner returns the owner of dir or of its nearest parent, and that path. The owner is nil
// unless the process is root and it is not.
func otherOwner(dir string) (*syscall.Stat_t, string, error) {
	if os.Geteuid() != 0 {
		return nil, dir, nil
	}

	info, err := os.Stat(dir)
	for errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		info, err = os.Stat(dir)
	}

	if err != nil || info.Sys().(*syscall.Stat_t).Uid == 0 {
		return nil, dir, err
	}

	return info.Sys().(*syscall.Stat_t), dir, nil
}
