package limit

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
)

// Memory returns most, or the part of Go's memory limit (GOMEMLIMIT) if that is less: a part of 4
// is a quarter. Both are in bytes.
func Memory(most, part int) int {
	return int(min(int64(most), debug.SetMemoryLimit(-1)/int64(part))) // a negative value only reads the limit
}

// goShare is the percentage of a cgroup's memory that Go may use. The rest is for the program's
// code, the kernel's buffers and, in a build with cgo, the database's cache.
const goShare = 70

// FitCgroup sets Go's memory limit from that of the process's cgroup, unless GOMEMLIMIT is set.
// Without a cgroup it does nothing.
func FitCgroup() {
	if bytes := cgroupMemory(os.DirFS("/")); bytes < math.MaxInt64 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(bytes / 100 * goShare)
	}
}

// cgroupMemory returns the lowest limit of the process's cgroup and its ancestors in bytes, or
// math.MaxInt64. It reads versions 1 and 2.
func cgroupMemory(root fs.FS) int64 {
	least := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // other systems have none
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(rest, ":")
		names := map[string][]string{"": {"memory.max", "memory.high"}, "memory": {"memory.limit_in_bytes"}}[controller]
		for _, name := range names {
			for dir := path.Join("/", group); ; dir = path.Dir(dir) {
				// a container sees only some levels
				text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", controller, dir, name))
				if bytes, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && bytes > 0 {
					least = min(least, bytes)
				}

				if dir == "/" {
					break
				}
			}
		}
	}

	return least
}
