package route

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust/progress"
)

// The time limits in this file are those of docs/formats/http.md. All time is fake.

// A pipeResponse is the server's end of an unbuffered connection, with working deadlines.
type pipeResponse struct {
	net.Conn
	header http.Header
}

func (p pipeResponse) Header() http.Header { return p.header }
func (p pipeResponse) WriteHeader(int)     {}

// newPipeCall returns a call with the deadlines that the server sets. runClient gets the other end
// of its connection, and runs until it returns or the test ends.
func newPipeCall(t *testing.T, runClient func(net.Conn)) *Call {
	server, client := net.Pipe()
	_ = server.SetReadDeadline(time.Now().Add(ReadTimeout))
	_ = server.SetWriteDeadline(time.Now().Add(WriteTimeout))

	done := make(chan struct{})
	go func() {
		defer close(done)
		defer client.Close()

		runClient(client)
	}()
	t.Cleanup(func() {
		_ = server.Close()
		<-done
	})

	c := newCall(server)
	c.W = pipeResponse{server, http.Header{}}
	return c
}

// sendSlowly returns a client that pauses before each piece.
func sendSlowly(pause time.Duration, pieces ...string) func(net.Conn) {
	return func(conn net.Conn) {
		for _, piece := range pieces {
			time.Sleep(pause)
			_, _ = io.WriteString(conn, piece)
		}
	}
}

// evictAfter makes a different address ask for one byte more than is free.
func evictAfter(delay time.Duration, quota *BodyQuota) {
	time.AfterFunc(delay, func() {
		used, _ := quota.Usage()
		_ = quota.NewReservation(requestFrom("10.0.0.9")).Reserve(quota.Limit() - used + 1)
	})
}

func TestUploadIsTimedByItsProgress(t *testing.T) {
	step := strings.Repeat("x", progress.Step)
	for _, test := range []struct {
		name      string
		pause     time.Duration
		isEvicted bool
		want      error
	}{
		{"64 KiB every 9 s", 9 * time.Second, false, nil},
		{"64 KiB every 11 s", 11 * time.Second, false, ErrUploadStalled},
		{"another client needs the memory", 9 * time.Second, true, consensus.ErrBusy},
	} {
		synctest.Test(t, func(t *testing.T) {
			quota := NewBodyQuota(7*progress.Step, 7*progress.Step)
			c := newPipeCall(t, sendSlowly(test.pause, step, step, step))
			if test.isEvicted {
				evictAfter(20*time.Second, quota)
			}

			if _, err := c.ReadBody(quota, 1<<20); !errors.Is(err, test.want) {
				t.Errorf("%s: ReadBody() = %v, want %v", test.name, err, test.want)
			}
		})
	}
}

func TestResponseIsTimedByItsProgress(t *testing.T) {
	body := make([]byte, 4*progress.Step)
	write := func(c *Call) { _ = c.Write("text/plain", body) }
	writeWithoutQuota := func(c *Call) {
		c.responseQuota = NewBodyQuota(1, 1)
		write(c)
	}
	writeReserved := func(c *Call) { _ = c.responseQuota.NewReservation(c.R).WriteResponse(c.W, body) }
	writeFile := func(c *Call) {
		c.FetchFile(c.R.Context(), FileSource{}, "office", func() int { return len(body) })
		writeWithoutQuota(c)
	}
	writeAfterLongWork := func(c *Call) {
		_ = c.RunLongWrite(context.Background(), func(context.Context) error {
			time.Sleep(time.Hour)
			return nil
		})
		writeWithoutQuota(c)
	}

	for _, test := range []struct {
		name         string
		write        func(*Call)
		pause        time.Duration // after each 64 KiB
		isEvicted    bool
		wantComplete bool
	}{
		{"a slow reader", write, 29 * time.Second, false, true},
		{"a stalled reader", write, 31 * time.Second, false, false},
		{"a slow reader whose memory is needed", write, 29 * time.Second, true, false},
		{"a slow reader while the quota is full", writeWithoutQuota, 29 * time.Second, false, false},
		{"a fast reader while the quota is full", writeWithoutQuota, time.Second, false, true},
		{"a slow reader of a verdict with pages", writeReserved, 29 * time.Second, false, true},
		{"the memory of that verdict is needed", writeReserved, 29 * time.Second, true, false},
		{"a licence file has its own room", writeFile, 29 * time.Second, false, true},
		{"the publication of a list takes an hour", writeAfterLongWork, time.Second, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			receivedCh := make(chan int64, 1)
			c := newPipeCall(t, func(conn net.Conn) {
				var total int64
				for {
					n, err := io.CopyN(io.Discard, conn, progress.Step)
					total += n
					if err != nil {
						receivedCh <- total
						return
					}

					time.Sleep(test.pause)
				}
			})
			c.responseQuota = NewBodyQuota(len(body), len(body))
			c.fileQuota = NewFileQuota(sharedFileBytes, maxFileBytes)
			if test.isEvicted {
				evictAfter(40*time.Second, c.responseQuota)
			}

			test.write(c)
			_ = c.W.(pipeResponse).Close()
			if got := <-receivedCh; (got == int64(len(body))) != test.wantComplete {
				t.Errorf("%s: received %d of %d bytes, want all: %t", test.name, got, len(body), test.wantComplete)
			}
		})
	}
}

// A line has 30 s to begin and 10 s to complete.
func TestDuplexStreamRead(t *testing.T) {
	errShutdown := errors.New("shutdown")
	for _, test := range []struct {
		name       string
		client     func(net.Conn)
		shutdownIn time.Duration
		want       error
	}{
		{"a line every 29 s", sendSlowly(29*time.Second, "a\n", "b\n", "c\n"), time.Hour, nil},
		{"a line every 31 s", sendSlowly(31*time.Second, "a\n"), time.Hour, os.ErrDeadlineExceeded},
		{"lines in two pieces", sendSlowly(4*time.Second, "a", "\nb", "b", "\nc", "c", "\n"), time.Hour, nil},
		{"a trickling line", sendSlowly(4*time.Second, "a", "a", "a", "a", "\n"), time.Hour, os.ErrDeadlineExceeded},
		{"a line that stops halfway", sendSlowly(11*time.Second, "a\nb", "\n"), time.Hour, os.ErrDeadlineExceeded},
		{"a slow line after a long pause", sendAfter(25*time.Second, "a", 9*time.Second, "\n"), time.Hour, nil},
		{"the node stops meanwhile", sendSlowly(20*time.Second, "a\n"), time.Second, errShutdown},
		{"the node has stopped", sendSlowly(time.Second, "a\n"), 0, errShutdown},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			stream := newPipeCall(t, test.client).NewDuplexStream(ctx, cancel, nil)
			defer context.AfterFunc(ctx, stream.Interrupt)()
			defer time.AfterFunc(test.shutdownIn, func() { cancel(errShutdown) }).Stop()

			synctest.Wait()
			if _, err := io.ReadAll(stream); !errors.Is(err, test.want) {
				t.Errorf("%s: Read() = %v, want %v", test.name, err, test.want)
			}
		})
	}
}

// sendAfter returns a client that sends two pieces, each after its own pause.
func sendAfter(firstPause time.Duration, first string, secondPause time.Duration, second string) func(net.Conn) {
	return func(conn net.Conn) {
		sendSlowly(firstPause, first)(conn)
		sendSlowly(secondPause, second)(conn)
	}
}

func TestDuplexStreamWrite(t *testing.T) {
	for _, test := range []struct {
		name       string
		pause      time.Duration // before the client reads
		isStopping bool
		wantLines  int
	}{
		{"a slow reader", 29 * time.Second, false, 2},
		{"a stalled reader", 31 * time.Second, false, 0},
		{"a slow reader does not delay a shutdown", 2 * time.Second, true, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			if test.isStopping {
				cancel(nil)
			}

			c := newPipeCall(t, func(conn net.Conn) {
				time.Sleep(test.pause)
				_, _ = io.Copy(io.Discard, conn)
			})

			deliveredLines := 0
			_, _ = c.NewDuplexStream(ctx, cancel, func(n int) { deliveredLines += n }).Write([]byte("a\nb\n"))
			if deliveredLines != test.wantLines {
				t.Errorf("%s: delivered %d lines, want %d", test.name, deliveredLines, test.wantLines)
			}

			if got, want := ctx.Err() != nil, test.wantLines == 0; got != want {
				t.Errorf("%s: the batch has ended = %t, want %t", test.name, got, want)
			}
		})
	}
}
