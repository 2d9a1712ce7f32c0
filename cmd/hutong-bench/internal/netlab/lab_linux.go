package netlab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// A Lab is a few namespaces on one network, 10.77.0.0/24. End i, from 1, has the address 10.77.0.i.
type Lab struct {
	ends    []*end // by number − 1
	wire    *wire
	reading sync.WaitGroup
}

type end struct {
	namespace string
	device    *os.File
}

// Needs returns why no lab can be made here; nil when one can.
func Needs() error {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		return err
	}
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		return err
	}
	return nil
}

// New makes n namespaces, joined by perfect links. Without an error Close takes them away.
func New(n int) (*Lab, error) {
	l := &Lab{}
	l.wire = newWire(func(to int, data []byte) { _, _ = l.ends[to-1].device.Write(data) }) // a full device loses packets, as any
	for i := 1; i <= n; i++ {
		if err := l.add(i); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	for i, e := range l.ends {
		l.reading.Go(func() { l.read(i+1, e.device) })
	}
	return l, nil
}

func (l *Lab) add(i int) error {
	name := fmt.Sprintf("htlab%d-%d", os.Getpid(), i)
	device := fmt.Sprintf("ht%d-%d", os.Getpid()%1000000, i) // 15 bytes at most
	if err := run("ip", "netns", "add", name); err != nil {
		return err
	}
	e := &end{namespace: name}
	l.ends = append(l.ends, e)
	var err error
	if e.device, err = openTUN(device); err != nil {
		return err
	}
	return errors.Join(
		run("ip", "link", "set", device, "netns", name),
		run("ip", "-n", name, "link", "set", "lo", "up"),
		run("ip", "-n", name, "addr", "add", fmt.Sprintf("10.77.0.%d/24", i), "dev", device),
		run("ip", "-n", name, "link", "set", device, "up", "mtu", "1400"),
	)
}

func run(program string, args ...string) error {
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("running %s %s: %w: %s", program, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// read hands every IPv4 packet for another end to the wire.
func (l *Lab) read(from int, device *os.File) {
	buffer := make([]byte, 1<<16)
	for {
		n, err := device.Read(buffer)
		if err != nil {
			return
		}
		p := buffer[:n]
		if n < 20 || p[0]>>4 != 4 || p[16] != 10 || p[17] != 77 || p[18] != 0 {
			continue
		}
		if to := int(p[19]); to >= 1 && to <= len(l.ends) && to != from {
			l.wire.carry(from, to, append([]byte(nil), p...))
		}
	}
}

// Set changes the link from one end to another, in that direction alone.
func (l *Lab) Set(from, to int, link Link) { l.wire.set(from, to, link) }

// SetBoth changes both directions between two ends.
func (l *Lab) SetBoth(a, b int, link Link) {
	l.Set(a, b, link)
	l.Set(b, a, link)
}

// SetAll changes every link.
func (l *Lab) SetAll(link Link) {
	for a := range l.ends {
		for b := range a {
			l.SetBoth(a+1, b+1, link)
		}
	}
}

// Script writes a program into dir that runs binary inside the namespace of end i, and returns its path.
func (l *Lab) Script(dir string, i int, binary string) (string, error) {
	path := filepath.Join(dir, fmt.Sprintf("in-%d", i))
	text := fmt.Sprintf("#!/bin/sh\nexec ip netns exec %s %s \"$@\"\n", l.ends[i-1].namespace, binary)
	return path, os.WriteFile(path, []byte(text), 0o700)
}

// Close takes devices and namespaces away. Processes in them have to be stopped before.
func (l *Lab) Close() error {
	var errs []error
	for _, e := range l.ends {
		if e.device != nil {
			errs = append(errs, e.device.Close())
		}
	}
	l.reading.Wait()
	l.wire.close()
	for _, e := range l.ends {
		errs = append(errs, run("ip", "netns", "del", e.namespace))
	}
	return errors.Join(errs...)
}
