package sdf

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const (
	openBackoff     = 200 * time.Millisecond // after the device could not be opened
	stopGracePeriod = 500 * time.Millisecond // for a process to close its session
)

var (
	// ErrPINRefused is returned when the device refuses the PIN. More attempts could lock the
	// device.
	ErrPINRefused    = errors.New("the device refused the PIN; restart the key server to try again")
	errDeviceDecrypt = errors.New("the device could not decrypt the ciphertext")
)

// A Device is safe for concurrent use.
type Device struct {
	settings      Settings
	pin           []byte
	timeout       time.Duration
	sessionPoolCh chan *session // nil stands for a session that is not open

	mu                sync.Mutex
	pinRefusedByIndex map[uint32]bool // more attempts could lock the device
	openErr           error
	retryOpenAt       time.Time
}

// New returns a Device that opens sessions on demand. pin is the access password of every private
// key that it uses.
func New(settings Settings, pin []byte) (*Device, error) {
	if err := settings.validate(); err != nil {
		return nil, err
	}

	d := &Device{
		settings:          settings,
		pin:               bytes.Clone(pin),
		timeout:           time.Duration(settings.TimeoutSeconds) * time.Second,
		sessionPoolCh:     make(chan *session, settings.Sessions),
		pinRefusedByIndex: map[uint32]bool{},
	}
	for range settings.Sessions {
		d.sessionPoolCh <- nil
	}

	return d, nil
}

// MasterIndex returns the index of the encryption key that wraps secrets.
func (d *Device) MasterIndex() uint32 { return d.settings.MasterIndex }

// Close waits for the calls in progress and stops all child processes. Call it once.
func (d *Device) Close() {
	for range d.settings.Sessions {
		if s := <-d.sessionPoolCh; s != nil {
			s.stop()
		}
	}
}

// withSession calls f with a session. An old session may have lost its device, so after a failure f
// runs once more on a new one.
func (d *Device) withSession(keyIndex uint32, f func(*session) error) (err error) {
	var s *session
	select {
	case s = <-d.sessionPoolCh:
		defer func() { d.sessionPoolCh <- s }()
	case <-time.After(d.timeout):
		return errors.New("all sessions of the device are busy")
	}

	d.mu.Lock()
	pinRefused := d.pinRefusedByIndex[keyIndex]
	d.mu.Unlock()
	if pinRefused {
		return ErrPINRefused
	}

	for {
		isNewSession := s == nil
		if isNewSession {
			if s, err = d.openSession(); err != nil {
				return err
			}
		}

		if err = f(s); err == nil || errors.Is(err, sm2sig.ErrDecryption) || errors.Is(err, ErrPINRefused) {
			d.recordResponse(keyIndex, err)
			return err
		}

		s.stop()
		s = nil
		if isNewSession || errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// recordResponse ends the backoff, because the device has responded. It also remembers a refused
// PIN.
func (d *Device) recordResponse(keyIndex uint32, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.retryOpenAt = time.Time{}
	if errors.Is(err, ErrPINRefused) {
		d.pinRefusedByIndex[keyIndex] = true
	}
}

func (d *Device) openSession() (*session, error) {
	d.mu.Lock()
	err := d.openErr
	inBackoff := time.Now().Before(d.retryOpenAt)
	d.mu.Unlock()
	if inBackoff {
		return nil, err
	}

	s, err := d.startProcess()
	if err == nil {
		if _, err = s.call(newRequest(OpOpen, 0, d.pin)); err == nil {
			return s, nil
		}

		s.stop()
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	d.openErr = err
	d.retryOpenAt = time.Now().Add(openBackoff)
	return nil, err
}

// A session is one process of hutong-sdf.
type session struct {
	cmd                       *exec.Cmd
	requestPipe, responsePipe *os.File
	timeout                   time.Duration
}

func (d *Device) startProcess() (*session, error) {
	childRequestPipe, requestPipe, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer childRequestPipe.Close()

	responsePipe, childResponsePipe, err := os.Pipe()
	if err != nil {
		_ = requestPipe.Close()
		return nil, err
	}
	defer childResponsePipe.Close()

	// Vendors' libraries print their arguments, so the standard streams are discarded.
	cmd := exec.Command(
		d.settings.Program,
		fmt.Sprint("-short-decrypt=", d.settings.ShortDecrypt),
		d.settings.Library,
	)
	cmd.ExtraFiles = []*os.File{childRequestPipe, childResponsePipe}
	if err := cmd.Start(); err != nil {
		_ = requestPipe.Close()
		_ = responsePipe.Close()
		return nil, err
	}

	return &session{cmd, requestPipe, responsePipe, d.timeout}, nil
}

func (s *session) call(request frame.Frame) ([]byte, error) {
	var response frame.Frame

	// Only the read needs a deadline, because a request fits into the pipe's buffer.
	err := s.responsePipe.SetDeadline(time.Now().Add(s.timeout))
	if err == nil {
		err = frame.Write(s.requestPipe, request)
	}

	if err == nil {
		response, err = frame.Read(s.responsePipe)
	}

	switch {
	case err != nil:
		return nil, fmt.Errorf("the device's library is not responding or has crashed: %w", err)
	case response.Code == frame.OK:
		return response.Data, nil
	case response.Code == frame.Refused:
		return nil, ErrPINRefused
	case response.Code == frame.BadCiphertext:
		return nil, fmt.Errorf("%w: %.200q", errDeviceDecrypt, response.Data)
	}

	return nil, fmt.Errorf("the device failed: %.200q", response.Data)
}

func (s *session) stop() {
	_ = s.requestPipe.Close()
	killTimer := time.AfterFunc(stopGracePeriod, func() { _ = s.cmd.Process.Kill() })
	_ = s.cmd.Wait() // the failed call has reported the cause
	killTimer.Stop()
	_ = s.responsePipe.Close()
}
