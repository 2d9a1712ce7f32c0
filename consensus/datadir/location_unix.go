//go:build unix

package datadir

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

func isMountPoint(dir string) bool {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return false
	}

	// A bind mount within one file system can be detected only in Linux's mount table.
	if mountTable, err := os.ReadFile("/proc/self/mountinfo"); err == nil {
		escapedDir := strings.NewReplacer(`\`, `\134`, " ", `\040`, "\t", `\011`, "\n", `\012`).Replace(dir)
		for line := range strings.Lines(string(mountTable)) {
			if fields := strings.Split(line, " "); len(fields) > 4 && fields[4] == escapedDir {
				return true
			}
		}

		return false
	}

	var dirStat, parentStat unix.Stat_t
	return unix.Stat(dir, &dirStat) == nil && unix.Stat(filepath.Dir(dir), &parentStat) == nil &&
		dirStat.Dev != parentStat.Dev
}

func isWritable(dir string) bool { return unix.Access(dir, unix.W_OK|unix.X_OK) == nil }

func userName() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}

	return strconv.Itoa(os.Getuid())
}
