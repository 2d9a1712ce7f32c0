//go:build linux

// Command hutong-sdf connects the key server to a hardware security module. Such a device comes
// with a vendor's C library for GM/T 0018 (the SDF interface). Loading it needs dynamic linking,
// which hutong avoids, so the key server starts this program as a child process for one session of
// the device. Package sdf defines the requests between the two.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/node/tools/keyserver/sdf"
)

// Some libraries tie a session to its thread.
func init() { runtime.LockOSThread() }

func main() {
	useShortDecrypt := flag.Bool("short-decrypt", false, "call SDF_InternalDecrypt_ECC without the uiAlgID argument")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "hutong-sdf is started by `hutong keys serve`. 本程序由 `hutong keys serve` 启动。")
		os.Exit(3)
	}

	signal.Ignore(os.Interrupt, syscall.SIGTERM)     // the key server closes the pipe, so the session ends cleanly
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // a core dump would contain the PIN; these arguments cannot fail
	requestPipe := os.NewFile(3, "requests")
	responsePipe := os.NewFile(4, "responses")
	openRequest, err := frame.Read(requestPipe)
	if err != nil || openRequest.Code != sdf.OpOpen {
		os.Exit(3)
	}

	deviceSession, err := openSession(flag.Arg(0), openRequest.Data, *useShortDecrypt)
	if err != nil {
		_ = frame.Write(responsePipe, failureFrame(frame.Failed, err))
		os.Exit(3)
	}
	defer deviceSession.close()

	for response := successFrame(nil); frame.Write(responsePipe, response) == nil; {
		request, err := frame.Read(requestPipe)
		if err != nil {
			return
		}

		response = deviceSession.handleRequest(request)
	}
}

func successFrame(data []byte) frame.Frame { return frame.Frame{Code: frame.OK, Data: data} }

func failureFrame(code frame.Code, err error) frame.Frame {
	return frame.Frame{Code: code, Data: []byte(err.Error())}
}
