package bench

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// memory is a process's memory usage in bytes. All fields are zero on systems without /proc.
type memory struct {
	resident, peak    int64
	anonymous, mapped int64 // parts of resident; the kernel can reclaim mapped files
}

func memoryOf(pid int) memory {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	field := func(name string) (kib int64) {
		_, rest, _ := strings.Cut(string(text), name+":")
		_, _ = fmt.Sscan(rest, &kib)
		return kib << 10
	}

	return memory{field("VmRSS"), field("VmHWM"), field("RssAnon"), field("RssFile")}
}

func ownMemory() memory { return memoryOf(os.Getpid()) }

// cpuTime returns the user and system time of this process, or 0 if it is unavailable.
func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// processorTime returns the CPU time of a process, or 0 on systems other than Linux. It reads the
// clock of clock_getcpuclockid(3), because /proc counts in steps of 10 ms.
func processorTime(pid int) time.Duration {
	const scheduled = 2 // the kernel's CPUCLOCK_SCHED
	var t unix.Timespec
	_ = unix.ClockGettime(int32(^pid<<3|scheduled), &t)
	return time.Duration(t.Nano())
}

// processorTimeSince returns a function that reports the CPU time that the processes have used
// since this call.
func processorTimeSince(pids []int) func() time.Duration {
	total := func() (sum time.Duration) {
		for _, pid := range pids {
			sum += processorTime(pid)
		}

		return sum
	}

	before := total()
	return func() time.Duration { return total() - before }
}

// childrenOf returns the child processes, or none on systems without /proc.
func childrenOf(parent int) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range files {
		if text, _ := os.ReadFile(file); strings.Contains(string(text), fmt.Sprintf("\nPPid:\t%d\n", parent)) {
			pids = append(pids, must(strconv.Atoi(filepath.Base(filepath.Dir(file)))))
		}
	}

	return pids
}

// diskBytes returns the total size of the files below a directory.
func diskBytes(dir string) (total int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}

		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}

		if err != nil {
			return err
		}

		total += info.Size()
		return nil
	})

	return total, err
}
