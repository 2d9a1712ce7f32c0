// Package filestest supports tests and benchmarks of package files. Separate security zones are
// often joined only by a one-way gate (网闸), a device that copies files from one directory to
// another. A Gate simulates one that loses, repeats, delays and truncates files. A Base builds the
// files of a complete state by hand, without a registry.
package filestest

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// maxDelayRounds is the largest number of rounds by which a file is late.
const maxDelayRounds = 5

// GateConfig describes a gate. Each rate is the share of files, 0 to 1, that suffer the fault.
type GateConfig struct {
	SourceDir, DestDir string // both must exist
	Seed               uint64 // the same seed and the same files give the same faults

	LossRate     float64 // the file never arrives
	RepeatRate   float64 // it arrives again some rounds later, even if it has been deleted meanwhile
	DelayRate    float64 // it arrives some rounds late, after newer ones
	TruncateRate float64 // only its beginning arrives

	MovesFiles bool // the gate deletes each file from SourceDir once it has read it
}

// GateCounts counts the files that a gate has read and the faults that it has injected.
type GateCounts struct {
	Read, Lost, Repeated, Delayed, Truncated int
}

// A Gate copies each new file of one directory to another, once. Like the worst real gates, it
// ignores subdirectories, does not preserve timestamps, never overwrites or deletes in DestDir, and
// shows half a file for one round. It skips names that begin with a dot. Its methods must not be
// called concurrently.
type Gate struct {
	cfg       GateConfig
	random    *rand.Rand
	seenNames map[string]bool // the names in SourceDir in the last round
	inTransit []fileInTransit
	counts    GateCounts
}

// A fileInTransit is a file on its way.
type fileInTransit struct {
	name          string
	data          []byte
	roundsToWait  int
	isHalfWritten bool // if set, data is the second half
}

// NewGate returns a gate that has copied nothing yet.
func NewGate(cfg GateConfig) *Gate {
	return &Gate{cfg: cfg, random: rand.New(rand.NewPCG(cfg.Seed, 0))}
}

// Counts returns what the gate has done so far.
func (g *Gate) Counts() GateCounts { return g.counts }

// Run performs a round after each interval, until ctx is done or a round fails. It returns nil if
// ctx is done.
func (g *Gate) Run(ctx context.Context, interval time.Duration) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		if err := g.Step(); err != nil {
			return err
		}

		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// Step does one round: it reads the new files, and writes what is due. A file without a fault is
// complete after two rounds.
func (g *Gate) Step() error {
	if err := g.collectNewFiles(); err != nil {
		return err
	}

	var remaining []fileInTransit
	for _, file := range g.inTransit {
		done, err := g.advanceFile(&file)
		if err != nil {
			return err
		}

		if !done {
			remaining = append(remaining, file)
		}
	}

	g.inTransit = remaining
	return nil
}

func (g *Gate) collectNewFiles() error {
	entries, err := os.ReadDir(g.cfg.SourceDir)
	if err != nil {
		return err
	}

	seenNames := map[string]bool{}
	for _, e := range entries {
		name := e.Name()
		path := filepath.Join(g.cfg.SourceDir, e.Name())
		seenNames[name] = !g.cfg.MovesFiles
		if g.seenNames[name] || !e.Type().IsRegular() || strings.HasPrefix(name, ".") {
			continue
		}

		data, err := g.takeFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the sender deletes old files
		}

		if err != nil {
			return err
		}

		g.send(name, data)
	}

	g.seenNames = seenNames
	return nil
}

// takeFile reads a file, and removes it if the gate moves files.
func (g *Gate) takeFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	if g.cfg.MovesFiles {
		return data, os.Remove(path)
	}

	return data, nil
}

func (g *Gate) send(name string, data []byte) {
	g.counts.Read++
	if g.injectFault(g.cfg.LossRate, &g.counts.Lost) {
		return
	}

	file := fileInTransit{name: name, data: data}
	if len(data) > 0 && g.injectFault(g.cfg.TruncateRate, &g.counts.Truncated) {
		file.data = data[:g.random.IntN(len(data))]
	}

	if g.injectFault(g.cfg.DelayRate, &g.counts.Delayed) {
		file.roundsToWait = 1 + g.random.IntN(maxDelayRounds)
	}

	g.inTransit = append(g.inTransit, file)
	if g.injectFault(g.cfg.RepeatRate, &g.counts.Repeated) {
		file.roundsToWait += 2 + g.random.IntN(maxDelayRounds)
		g.inTransit = append(g.inTransit, file)
	}
}

func (g *Gate) injectFault(rate float64, count *int) bool {
	if g.random.Float64() >= rate {
		return false
	}

	*count++
	return true
}

// advanceFile advances a file in transit by one round.
func (g *Gate) advanceFile(file *fileInTransit) (done bool, err error) {
	if file.roundsToWait > 0 {
		file.roundsToWait--
		return false, nil
	}

	flag := os.O_APPEND
	part := file.data
	if !file.isHalfWritten {
		flag = os.O_CREATE | os.O_EXCL
		part = file.data[:len(file.data)/2]
	}

	f, err := os.OpenFile(filepath.Join(g.cfg.DestDir, file.name), os.O_WRONLY|flag, 0o644)
	if errors.Is(err, fs.ErrExist) || (file.isHalfWritten && errors.Is(err, fs.ErrNotExist)) {
		return true, nil
	} else if err != nil {
		return false, err
	}

	_, err = f.Write(part)
	done = file.isHalfWritten
	file.isHalfWritten = true
	file.data = file.data[len(part):]
	return done, errors.Join(err, f.Close())
}
