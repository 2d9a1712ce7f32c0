package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/consensus/freeports"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/config"
)

// Loopback returns the addresses of n nodes on free ports of the loopback address.
func Loopback(n int) ([]province.Addresses, error) {
	ports, err := freeports.Take(3 * n)
	if err != nil {
		return nil, err
	}
	var nodes []province.Addresses
	for i := range n {
		nodes = append(nodes, province.Addresses{Host: "127.0.0.1", Raft: ports[3*i], P2P: ports[3*i+1], API: ports[3*i+2]})
	}
	return nodes, nil
}

// Launch informs p and starts its nodes, with their configurations as adjust leaves them.
func (p *Province) Launch(adjust func(*config.Config)) (err error) {
	if p.Files, err = p.Inform(); err != nil {
		return err
	}
	p.Processes = make([]*Process, len(p.Files))
	for i, file := range p.Files {
		cfg := p.Cluster.NodeConfig(i)
		adjust(&cfg)
		text, err := yaml.Marshal(cfg)
		if err != nil {
			return err
		}
		if err := config.Write(file, text); err != nil {
			return err
		}
		c, err := client.New(p.State.Nodes[i].URL())
		if err != nil {
			return err
		}
		p.Clients = append(p.Clients, c)
		if err := p.Start(i); err != nil {
			return err
		}
	}
	return nil
}

// Start starts node i, which does not run.
func (p *Province) Start(i int) (err error) {
	p.Processes[i], err = Start(p.world.Binary, p.Files[i], p.world.Passphrase)
	return err
}

// Stop ends nodes that run, in order and all at once, and waits for them. Without numbers it is all.
func (p *Province) Stop(numbers ...int) {
	ctx, cancel := context.WithTimeout(context.Background(), StopWithin)
	defer cancel()
	if len(numbers) == 0 {
		for i := range p.Processes {
			numbers = append(numbers, i)
		}
	}
	var stopping sync.WaitGroup
	for _, i := range numbers {
		if node := p.Processes[i]; node != nil {
			p.Clients[i].Close()
			p.Processes[i] = nil
			stopping.Go(func() { node.Stop(ctx) })
		}
	}
	stopping.Wait()
}

// Leader returns the number of the node that leads.
func (p *Province) Leader(ctx context.Context) (int, error) {
	for i, c := range p.Clients {
		if state, err := c.Node(ctx); err == nil && state.Leading {
			return i, nil
		}
	}
	return 0, errors.New("no node leads")
}

// Final returns err as one that waiting does not mend: Until returns it at once.
func Final(err error) error { return final{err} }

type final struct{ error }

// Until tries again and again, at most for a while, and ends early with a Final error, or when a node has ended by itself.
func (w *World) Until(ctx context.Context, what string, within time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for {
		last := try(ctx)
		if last == nil {
			return nil
		}
		if f := (final{}); errors.As(last, &f) {
			return f.error
		}
		if err := w.Ended(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, errors.Join(ctx.Err(), last))
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Ended returns an error when a node has ended by itself.
func (w *World) Ended() error {
	for _, p := range w.Provinces {
		for _, node := range p.Processes {
			if node == nil {
				continue
			}
			if err := node.Ended(); err != nil {
				return err
			}
		}
	}
	return nil
}

// Close stops all nodes at once and removes the folder.
func (w *World) Close() error {
	var stopping sync.WaitGroup
	for _, p := range w.Provinces {
		stopping.Go(func() { p.Stop() })
	}
	stopping.Wait()
	return os.RemoveAll(w.Dir)
}
