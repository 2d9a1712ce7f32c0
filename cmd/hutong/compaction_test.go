package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// nodeTomorrow CONFIG is `hutong node` with a clock that jumps 25 hours ahead once the working directory has a file "tomorrow".
// Compaction drops only batches that are at least a day old.
func nodeTomorrow() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg, err := config.Load(os.Args[1])
	if err == nil {
		var n *node.Node
		if n, err = node.OpenIn(node.Environment{Clock: tomorrow}, cfg, slog.New(slog.NewJSONHandler(os.Stderr, nil))); err == nil {
			err = n.Run(ctx)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func tomorrow() time.Time {
	if _, err := os.Stat("tomorrow"); err != nil {
		return time.Now()
	}
	return time.Now().Add(25 * time.Hour)
}

// leaves NODE PROVINCE OUT writes the leaves of a province's log that a node publishes, one per line.
func leaves(ts *testscript.TestScript, _ bool, args []string) {
	ctx, node := context.Background(), files.HTTP(args[0], nil, "")
	base := currentBase(ts, args[0], trust.Province(args[1]))
	var out strings.Builder
	ts.Check(new(files.Walker).EachPart(ctx, node, base, func(name string, fetch func() ([]byte, error)) error {
		if n := trusttest.Must(delta.ParseName(name)); n.Province == trust.Province(args[1]) {
			for _, leaf := range trusttest.Must(delta.ReadSubtree(n.Node, trusttest.Must(fetch()))).Leaves {
				fmt.Fprintln(&out, base64.StdEncoding.EncodeToString(leaf))
			}
		}
		return nil
	}))
	ts.Check(os.WriteFile(ts.MkAbs(args[2]), []byte(out.String()), 0o600))
}

// currentBase waits for a base with the log that a node has of a province. The files follow the node's registry a moment later.
func currentBase(ts *testscript.TestScript, address string, code trust.Province) (base *delta.Manifest) {
	ctx, node, c := context.Background(), files.HTTP(address, nil, ""), trusttest.Must(nodeclient.Open(address))
	defer c.Close()
	met := within(time.Minute, func() bool {
		state, err := c.Node(ctx)
		raw, notReady := node.Fetch(ctx, delta.PointerName)
		if err != nil || notReady != nil {
			ts.Logf("asking %s: %v", address, cmp.Or(err, notReady))
			return false
		}
		pointer, held := trusttest.Must(delta.ReadPointer(raw)), logOf(&state, code)
		base = trusttest.Must(delta.ReadManifest(trusttest.Must(node.Fetch(ctx, delta.BaseName(pointer.Series, pointer.Base)))))
		return slices.ContainsFunc(base.Provinces, func(p delta.Province) bool {
			h, _, err := p.Open()
			ts.Check(err)
			return p.Code == code && h.Log.Generation == held.Generation && h.Log.Root == held.Root
		})
	})
	if !met {
		ts.Fatalf("%s does not publish its log of %s within a minute", address, code)
	}
	return base
}

// carry NODE DIR writes the files of a node to a directory. Unlike a mirror it needs no clock that agrees with the node's.
func carry(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(files.NewWriter(files.WriterConfig{Dir: ts.MkAbs(args[1]), Source: files.HTTP(args[0], nil, "")}).Once(context.Background()))
}

// without BEFORE AFTER N wants the lines of AFTER to be those of BEFORE in their order, byte for byte, without the first N.
func without(ts *testscript.TestScript, _ bool, args []string) {
	before, after := strings.SplitAfter(ts.ReadFile(args[0]), "\n"), ts.ReadFile(args[1])
	if n := number(ts, args[2]); len(before) <= n+1 || strings.Join(before[n:], "") != after {
		ts.Fatalf("%s is not %s without its first %d lines:\n%s\n%s", args[1], args[0], n, before, after)
	}
}

// follows NODE HOME waits until NODE has the same log of HOME's province as HOME.
func follows(ts *testscript.TestScript, _ bool, args []string) {
	var states [2]api.NodeState
	met := within(time.Minute, func() bool {
		for i, address := range args {
			c, err := nodeclient.Open(address)
			ts.Check(err)
			states[i], err = c.Node(context.Background())
			c.Close()
			if err != nil {
				return false // a busy machine
			}
		}
		return logOf(&states[0], states[1].Province) == logOf(&states[1], states[1].Province)
	})
	if !met {
		ts.Fatalf("%s does not follow %s within a minute: %+v\n%+v", args[0], args[1], states[0], states[1])
	}
}

func logOf(s *api.NodeState, code trust.Province) api.LogState {
	for _, p := range s.Provinces {
		if p.Province == code {
			return p.Log
		}
	}
	return api.LogState{}
}
