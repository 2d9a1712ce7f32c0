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

// MemoryBudget returns maxBytes or Go's memory limit (GOMEMLIMIT) divided by divisor, whichever is
// less. The result is in bytes.
func MemoryBudget(maxBytes, divisor int) int {
	return int(min(int64(maxBytes), debug.SetMemoryLimit(-1)/int64(divisor))) // a negative value only reads the limit
}

// goMemoryPercent is the percentage of the available memory that Go may use. The rest is for the
// program's code, the kernel's buffers and, in a build with cgo, the database's cache.
const goMemoryPercent = 70

// SetGoMemoryLimit sets Go's memory limit from the machine's memory or the limit of the process's
// cgroup, whichever is less. It does nothing if GOMEMLIMIT is set or neither is known.
func SetGoMemoryLimit() {
	available := cgroupMemoryLimit(os.DirFS("/"))
	if machineBytes := int64(memory.TotalMemory()); machineBytes > 0 {
		available = min(available, machineBytes)
	}

	if available < math.MaxInt64 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(available / 100 * goMemoryPercent)
	}
}

// cgroupMemoryLimit returns the lowest limit of the process's cgroup and its ancestors in bytes, or
// math.MaxInt64. It supports cgroup versions 1 and 2.
func cgroupMemoryLimit(root fs.FS) int64 {
	lowestLimit := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // the file does not exist on other systems
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(rest, ":")
		limitFiles := map[string][]string{
			"":       {"memory.max", "memory.high"},
			"memory": {"memory.limit_in_bytes"},
		}[controller]
		for _, name := range limitFiles {
			for dir := path.Join("/", group); ; dir = path.Dir(dir) {
				// A container sees only some levels of the hierarchy.
				text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", controller, dir, name))
				if bytes, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && bytes > 0 {
					lowestLimit = min(lowestLimit, bytes)
				}

				if dir == "/" {
					break
				}
			}
		}
	}

	return lowestLimit
}
