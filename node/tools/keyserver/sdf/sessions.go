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
	backoff   = 200 * time.Millisecond // after the device could not be opened
	stopGrace = 500 * time.Millisecond // for a process to close its session
)

var (
	// ErrPIN is returned when the device refuses the PIN. More attempts could lock the device.
	ErrPIN         = errors.New("the device refused the PIN; restart the key server to try again")
	errUndecrypted = errors.New("the device could not decrypt")
)

// A Device is safe for concurrent use.
type Device struct {
	settings Settings
	pin      []byte
	timeout  time.Duration
	sessions chan *session // nil stands for a session that is not open

	mu      sync.Mutex
	denied  map[uint32]bool // by index; more attempts could lock the device
	absent  error
	retryAt time.Time
}

// New returns a Device that opens sessions on demand. pin is the access password of every private
// key that it uses.
func New(s Settings, pin []byte) (*Device, error) {
	if err := s.check(); err != nil {
		return nil, err
	}

	d := &Device{
		settings: s,
		pin:      bytes.Clone(pin),
		timeout:  time.Duration(s.TimeoutSeconds) * time.Second,
		sessions: make(chan *session, s.Sessions),
		denied:   map[uint32]bool{},
	}
	for range s.Sessions {
		d.sessions <- nil
	}

	return d, nil
}

// MasterIndex returns that setting.
func (d *Device) MasterIndex() uint32 { return d.settings.MasterIndex }

// Close waits for the calls in progress and ends all processes. Call it once.
func (d *Device) Close() {
	for range d.settings.Sessions {
		if s := <-d.sessions; s != nil {
			s.stop()
		}
	}
}

// use calls f with a session. An old session may have lost its device, so after a failure f runs
// once more on a new one.
func (d *Device) use(index uint32, f func(*session) error) (err error) {
	var s *session
	select {
	case s = <-d.sessions:
		defer func() { d.sessions <- s }()
	case <-time.After(d.timeout):
		return errors.New("all sessions of the device are busy")
	}

	d.mu.Lock()
	denied := d.denied[index]
	d.mu.Unlock()
	if denied {
		return ErrPIN
	}

	for {
		fresh := s == nil
		if fresh {
			if s, err = d.open(); err != nil {
				return err
			}
		}

		if err = f(s); err == nil || errors.Is(err, sm2sig.ErrDecryption) || errors.Is(err, ErrPIN) {
			d.answered(index, err)
			return err
		}

		s.stop()
		s = nil
		if fresh || errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// answered ends the backoff, because the device is present.
func (d *Device) answered(index uint32, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.retryAt = time.Time{}
	if errors.Is(err, ErrPIN) {
		d.denied[index] = true
	}
}

func (d *Device) open() (*session, error) {
	d.mu.Lock()
	err := d.absent
	early := time.Now().Before(d.retryAt)
	d.mu.Unlock()
	if early {
		return nil, err
	}

	s, err := d.start()
	if err == nil {
		if _, err = s.call(request(OpOpen, 0, d.pin)); err == nil {
			return s, nil
		}

		s.stop()
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	d.absent = err
	d.retryAt = time.Now().Add(backoff)
	return nil, err
}

// A session is one process of hutong-sdf.
type session struct {
	process  *exec.Cmd
	to, from *os.File
	timeout  time.Duration
}

func (d *Device) start() (*session, error) {
	requests, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer requests.Close()

	from, responses, err := os.Pipe()
	if err != nil {
		to.Close()
		return nil, err
	}
	defer responses.Close()

	// Vendors' libraries print their arguments, so the standard streams lead nowhere.
	process := exec.Command(
		d.settings.Program,
		fmt.Sprint("-short-decrypt=", d.settings.ShortDecrypt),
		d.settings.Library,
	)
	process.ExtraFiles = []*os.File{requests, responses}
	if err := process.Start(); err != nil {
		to.Close()
		from.Close()
		return nil, err
	}

	return &session{process, to, from, d.timeout}, nil
}

func (s *session) call(request frame.Frame) ([]byte, error) {
	var response frame.Frame

	// a request fits into the pipe
	err := s.from.SetDeadline(time.Now().Add(s.timeout))
	if err == nil {
		err = frame.Write(s.to, request)
	}

	if err == nil {
		response, err = frame.Read(s.from)
	}

	switch {
	case err != nil:
		return nil, fmt.Errorf("the device's library hangs or has crashed: %w", err)
	case response.Code == frame.OK:
		return response.Data, nil
	case response.Code == frame.Refused:
		return nil, ErrPIN
	case response.Code == frame.BadCiphertext:
		return nil, fmt.Errorf("%w: %.200q", errUndecrypted, response.Data)
	}

	return nil, fmt.Errorf("the device failed: %.200q", response.Data)
}

func (s *session) stop() {
	s.to.Close()
	kill := time.AfterFunc(stopGrace, func() { _ = s.process.Process.Kill() })
	_ = s.process.Wait() // the failed call has reported the cause
	kill.Stop()
	s.from.Close()
}
