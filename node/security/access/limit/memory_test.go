package limit

import (
	"math"
	"runtime/debug"
	"testing"
	"testing/fstest"

	"github.com/pbnjay/memory"
)

func TestCgroupMemory(t *testing.T) {
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no cgroup": {nil, math.MaxInt64},
		"no limit": {
			map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n"},
			math.MaxInt64,
		},
		"a parent's limit": {map[string]string{
			"proc/self/cgroup":             "0::/a/b\n",
			"sys/fs/cgroup/a/b/memory.max": "900\n",
			"sys/fs/cgroup/a/memory.max":   "500\n",
			"sys/fs/cgroup/c/memory.max":   "1\n",
		}, 500},
		"memory.high": {
			map[string]string{
				"proc/self/cgroup":            "0::/a\n",
				"sys/fs/cgroup/a/memory.max":  "900\n",
				"sys/fs/cgroup/a/memory.high": "700\n",
			},
			700,
		},
		"version 1 in a container": {map[string]string{
			"proc/self/cgroup":                           "5:cpu,cpuacct:/x\n4:memory:/docker/x\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "512\n",
		}, 512},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}

		if got := cgroupMemoryLimit(root); got != c.want {
			t.Errorf("%s: cgroupMemoryLimit = %d, want %d", name, got, c.want)
		}
	}
}

func TestGoMemoryLimitStaysBelowPhysicalMemory(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	t.Setenv("GOMEMLIMIT", "")

	SetGoMemoryLimit()
	if got := debug.SetMemoryLimit(-1); got <= 0 || uint64(got) >= memory.TotalMemory() {
		t.Errorf("the limit is %d bytes, want less than the machine's %d", got, memory.TotalMemory())
	}
}
