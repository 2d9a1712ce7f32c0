//go:build !linux

package keyserver

import (
	"errors"
	"net"
	"os"
	"syscall"
)

var errSystem = errors.New("the key server runs only on Linux")

// Harden fails on this system.
func Harden() error { return errSystem }

func lockDir(string) (*os.File, error) { return nil, errSystem }

func unlockDir(*os.File) {}

func peerUID(net.Conn) int { return -1 }

func restrict(string, string, syscall.RawConn) error { return errSystem }
