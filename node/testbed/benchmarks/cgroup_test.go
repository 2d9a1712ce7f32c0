//go:build release

package benchmarks

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/localnet"
)

// limitMemory makes the process of n start in a new cgroup with a memory limit in bytes. That needs
// root or a delegated cgroup. After an error, n is unchanged and runs without a limit.
func limitMemory(tb testing.TB, n *localnet.Node, limit int) error {
	dir, err := createCgroup(limit)
	if err != nil {
		return err
	}

	tb.Cleanup(func() {
		if err := n.Stop(); err != nil {
			tb.Error(err)
		}

		if err := os.Remove(dir); err != nil {
			tb.Error(err)
		}
	})

	// The shell enters the cgroup and then becomes the node, so the process ID stays the same.
	const script = `echo $$ > "$0" && exec "$@"`
	processList := filepath.Join(dir, "cgroup.procs")
	n.Args = []string{"-c", script, processList, n.Binary, "node", "run", "--config", n.ConfigFile}
	n.Binary = "/bin/sh"
	return nil
}

// createCgroup creates a cgroup with a memory limit in bytes and without swap, and returns its
// directory. With cgroup v1, it is a child of this process's cgroup. With v2, it is a sibling,
// because a cgroup that contains processes cannot limit its children.
func createCgroup(limit int) (string, error) {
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

	dir, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup", parent), "benchmark-")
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
	return dir, nil
}
