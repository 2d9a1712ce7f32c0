package progress

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// A slowLink carries bytesPerSecond until its context is done.
type slowLink struct {
	ctx            context.Context
	bytesPerSecond int
}

func (l slowLink) Write(p []byte) (int, error) {
	select {
	case <-time.After(time.Duration(len(p)) * time.Second / time.Duration(l.bytesPerSecond)):
		return len(p), nil
	case <-l.ctx.Done():
		return 0, context.Cause(l.ctx)
	}
}

func (l slowLink) Read(p []byte) (int, error) { return l.Write(p[:min(len(p), 1000)]) }

// With a timeout of 10 seconds, a long transfer succeeds if each Step of bytes takes 9 seconds, and
// stalls if it takes 11.
func TestTimeoutRestartsAfterEachStep(t *testing.T) {
	const size = 20 * Step

	transfers := map[string]func(*Meter, slowLink) error{
		"read": func(m *Meter, link slowLink) error {
			_, err := io.ReadFull(m.Reader(link), make([]byte, size))
			return err
		},
		"one large write": func(m *Meter, link slowLink) error {
			_, err := bytes.NewReader(make([]byte, size)).WriteTo(m.Writer(link))
			return err
		},
	}
	for name, transfer := range transfers {
		for bytesPerSecond, wantErr := range map[int]error{Step / 9: nil, Step / 11: ErrStalled} {
			synctest.Test(t, func(t *testing.T) {
				ctx, meter, cancel := WithTimeout(t.Context(), 10*time.Second)
				defer cancel()

				if err := transfer(meter, slowLink{ctx, bytesPerSecond}); !errors.Is(err, wantErr) {
					t.Errorf("%s at %d bytes per second = %v, want %v", name, bytesPerSecond, err, wantErr)
				}

				if wantErr == nil && meter.Total() != size {
					t.Errorf("%s: Total() = %d, want %d", name, meter.Total(), size)
				}
			})
		}
	}
}

func TestProgressRestartsOuterTimeouts(t *testing.T) {
	for name, report := range map[string]func(*Meter){
		"a step":     func(m *Meter) { m.Add(Step) },
		"keep-alive": (*Meter).KeepAlive,
	} {
		synctest.Test(t, func(t *testing.T) {
			outerCtx, _, cancelOuter := WithTimeout(t.Context(), 10*time.Second)
			defer cancelOuter()

			ctx, _, cancel := WithTimeout(outerCtx, time.Minute)
			defer cancel()

			for range 10 {
				time.Sleep(9 * time.Second)
				report(FromContext(ctx))
			}

			if ctx.Err() != nil {
				t.Errorf("%s every 9 s: %v, want no timeout", name, context.Cause(ctx))
			}

			time.Sleep(11 * time.Second)
			if err := context.Cause(ctx); !errors.Is(err, ErrStalled) {
				t.Errorf("11 s after %s: %v, want %v", name, err, ErrStalled)
			}
		})
	}
}
