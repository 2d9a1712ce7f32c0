package pebbledb

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
)

// A Logger forwards Pebble's messages, and replaces its Fatalf, which would exit the process.
type Logger struct {
	OnInfo, OnError func(detail string) // either may be nil
	// OnFatal is called when the database can no longer be written. The calling goroutine then exits. The error
	// wraps the cause, so that a full disk can be told from a failing one.
	OnFatal func(error)
}

// Infof implements pebble.Logger.
func (l Logger) Infof(format string, args ...any) {
	if l.OnInfo != nil {
		l.OnInfo(fmt.Sprintf(format, args...))
	}
}

// Errorf implements pebble.Logger.
func (l Logger) Errorf(format string, args ...any) {
	if l.OnError != nil {
		l.OnError(fmt.Sprintf(format, args...))
	}
}

// Fatalf implements pebble.Logger.
func (l Logger) Fatalf(format string, args ...any) {
	l.OnFatal(errorFromLogArgs(format, args))
	runtime.Goexit() // Pebble relies on Fatalf not returning
}

// errorFromLogArgs formats a message and wraps the first error among its arguments.
func errorFromLogArgs(format string, args []any) error {
	text := fmt.Sprintf(format, args...)
	for _, a := range args {
		if err, ok := a.(error); ok {
			return fmt.Errorf("%s: %w", strings.TrimSuffix(strings.TrimSuffix(text, err.Error()), ": "), err)
		}
	}

	return errors.New(text)
}
