//go:build integration

package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
)

// nodeTomorrow CONFIG is `hutong node run` with a clock that jumps 25 hours ahead once the working
// directory has a file "tomorrow".
func nodeTomorrow() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	cfg, err := config.Load(os.Args[1])
	if err == nil {
		var n *node.Node
		n, err = node.OpenWithEnvironment(
			node.Environment{Clock: tomorrow},
			cfg,
			slog.New(slog.NewJSONHandler(os.Stderr, nil)),
		)
		if err == nil {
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
