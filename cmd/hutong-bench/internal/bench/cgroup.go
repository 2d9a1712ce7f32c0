package bench

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A cgroup is the directory of a memory cgroup. The caller removes it after its processes have ended.
type cgroup string

// newCgroup creates a cgroup with a memory limit in bytes and without swap. With cgroup v1, it is a
// child of this process's cgroup. With v2, it is a sibling, because a cgroup that contains
// processes cannot limit its children.
func newCgroup(limit int) (cgroup, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}

	pathsByController := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.SplitN(strings.TrimSpace(line), ":", 3); len(fields) == 3 {
			pathsByController[fields[1]] = fields[2]
		}
	}

	parent := filepath.Dir(pathsByController[""])
	limitFile := "memory.max"
	swapFile := "memory.swap.max"
	if path, ok := pathsByController["memory"]; ok {
		parent = "memory" + path
		limitFile = "memory.limit_in_bytes"
		swapFile = "memory.swappiness"
	}

	dir, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup", parent), "hutong-bench-")
	if err != nil {
		return "", err
	}

	set := func(name string, value int) error {
		file, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0) // only a real cgroup has the file
		if err != nil {
			return err
		}

		_, err = file.WriteString(strconv.Itoa(value))
		return errors.Join(err, file.Close())
	}

	if err := set(limitFile, limit); err != nil {
		return "", errors.Join(err, os.Remove(dir))
	}

	_ = set(swapFile, 0) // a kernel without swap has no such file
	return cgroup(dir), nil
}

// commandPrefix returns the start of a command line that runs the rest in the cgroup, with the same
// process ID.
func (c cgroup) commandPrefix() []string {
	return []string{"/bin/sh", "-c", `echo $$ > "$0" && exec "$@"`, filepath.Join(string(c), "cgroup.procs")}
}
