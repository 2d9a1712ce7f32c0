//go:build !linux

package keyserver

import (
	"errors"
	"net"
	"os"
	"syscall"
)

var errUnsupportedOS = errors.New("the key server runs only on Linux")

// HardenProcess fails on this system.
func HardenProcess() error { return errUnsupportedOS }

func lockDir(string) (*os.File, error) { return nil, errUnsupportedOS }

func unlockDir(*os.File) {}

func peerUID(net.Conn) int { return -1 }

func restrictSocketMode(string, string, syscall.RawConn) error { return errUnsupportedOS }
