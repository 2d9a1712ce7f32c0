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

// maxDelay is the largest number of rounds by which a file is late.
const maxDelay = 5

// GateConfig describes a gate. Each rate is the share of files, 0 to 1, that suffer the fault.
type GateConfig struct {
	From, To string // directories that exist
	Seed     uint64 // the same seed and the same files give the same faults

	Lose     float64 // the file never arrives
	Repeat   float64 // it arrives again some rounds later, even if it has been deleted meanwhile
	Delay    float64 // it arrives some rounds late, after newer ones
	Truncate float64 // only its beginning arrives

	Move bool // the gate deletes each file from From once it has read it
}

// GateCounts are the files that a gate has read, and the faults that it has made.
type GateCounts struct {
	Read, Lost, Repeated, Delayed, Truncated int
}

// A Gate copies each new file of one directory to another, once. Like the worst real gates, it
// ignores subdirectories, keeps no times, never overwrites or deletes in To, and shows half a file
// for one round. It skips names that begin with a dot. Its methods must not be called concurrently.
type Gate struct {
	cfg     GateConfig
	random  *rand.Rand
	seen    map[string]bool // the names in From at the last round
	transit []fileInTransit
	counts  GateCounts
}

// A fileInTransit is a file on its way.
type fileInTransit struct {
	name  string
	data  []byte
	wait  int  // rounds
	begun bool // the first half is written, and data is the rest
}

// NewGate returns a gate that has copied nothing yet.
func NewGate(cfg GateConfig) *Gate {
	return &Gate{cfg: cfg, random: rand.New(rand.NewPCG(cfg.Seed, 0))}
}

// Counts returns what the gate has done so far.
func (g *Gate) Counts() GateCounts { return g.counts }

// Run does a round after each interval, until ctx ends or a round fails. It returns nil if ctx ended.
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
	if err := g.collect(); err != nil {
		return err
	}

	var left []fileInTransit
	for _, p := range g.transit {
		done, err := g.advance(&p)
		if err != nil {
			return err
		}

		if !done {
			left = append(left, p)
		}
	}

	g.transit = left
	return nil
}

func (g *Gate) collect() error {
	entries, err := os.ReadDir(g.cfg.From)
	if err != nil {
		return err
	}

	seen := map[string]bool{}
	for _, e := range entries {
		name := e.Name()
		path := filepath.Join(g.cfg.From, e.Name())
		seen[name] = !g.cfg.Move
		if g.seen[name] || !e.Type().IsRegular() || strings.HasPrefix(name, ".") {
			continue
		}

		data, err := os.ReadFile(path)
		if err == nil && g.cfg.Move {
			err = os.Remove(path)
		}

		if err == nil {
			g.send(name, data)
		} else if !errors.Is(err, fs.ErrNotExist) { // the sender deletes old files
			return err
		}
	}

	g.seen = seen
	return nil
}

func (g *Gate) send(name string, data []byte) {
	g.counts.Read++
	if g.strikes(g.cfg.Lose, &g.counts.Lost) {
		return
	}

	p := fileInTransit{name: name, data: data}
	if len(data) > 0 && g.strikes(g.cfg.Truncate, &g.counts.Truncated) {
		p.data = data[:g.random.IntN(len(data))]
	}

	if g.strikes(g.cfg.Delay, &g.counts.Delayed) {
		p.wait = 1 + g.random.IntN(maxDelay)
	}

	g.transit = append(g.transit, p)
	if g.strikes(g.cfg.Repeat, &g.counts.Repeated) {
		p.wait += 2 + g.random.IntN(maxDelay)
		g.transit = append(g.transit, p)
	}
}

func (g *Gate) strikes(rate float64, count *int) bool {
	if g.random.Float64() >= rate {
		return false
	}

	*count++
	return true
}

// advance moves a parcel on by one round.
func (g *Gate) advance(p *fileInTransit) (done bool, err error) {
	if p.wait > 0 {
		p.wait--
		return false, nil
	}

	flag := os.O_APPEND
	part := p.data
	if !p.begun {
		flag = os.O_CREATE | os.O_EXCL
		part = p.data[:len(p.data)/2]
	}

	f, err := os.OpenFile(filepath.Join(g.cfg.To, p.name), os.O_WRONLY|flag, 0o644)
	if errors.Is(err, fs.ErrExist) || (p.begun && errors.Is(err, fs.ErrNotExist)) {
		return true, nil
	} else if err != nil {
		return false, err
	}

	_, err = f.Write(part)
	done = p.begun
	p.begun = true
	p.data = p.data[len(part):]
	return done, errors.Join(err, f.Close())
}
