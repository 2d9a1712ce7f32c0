package limit

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/pbnjay/memory"
)

// Memory returns most, or the part of Go's memory limit (GOMEMLIMIT) if that is less: a part of 4
// is a quarter. Both are in bytes.
func Memory(most, part int) int {
	return int(min(int64(most), debug.SetMemoryLimit(-1)/int64(part))) // a negative value only reads the limit
}

// goShare is the percentage of the available memory that Go may use. The rest is for the program's
// code, the kernel's buffers and, in a build with cgo, the database's cache.
const goShare = 70

// FitMemory sets Go's memory limit from the machine's memory or the limit of the process's cgroup,
// whichever is less. It does nothing if GOMEMLIMIT is set or neither is known.
func FitMemory() {
	available := cgroupMemory(os.DirFS("/"))
	if machine := int64(memory.TotalMemory()); machine > 0 {
		available = min(available, machine)
	}

	if available < math.MaxInt64 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(available / 100 * goShare)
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
