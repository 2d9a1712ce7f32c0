package bulk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

var errCut = errors.New("the connection was cut")

// cluster is a Sender that records accepted batches. One call of Send can fail, before or after acceptance.
type cluster struct {
	taken       [][]statuslog.Event
	calls       int
	failAt      int // 0: never
	takesBefore bool
	mute        bool          // Subject fails
	full        trust.Subject // has too many events
}

func events(rows []Row) []statuslog.Event {
	var all []statuslog.Event
	for i := range rows {
		all = append(all, rows[i].Event)
	}
	return all
}

func (c *cluster) Last() (uint64, error) { return uint64(len(c.taken)), nil }

func (c *cluster) Subject(_ context.Context, identifier string) (trust.Subject, error) {
	if c.mute {
		return trust.Subject{}, errCut
	}
	return statuslog.IdentifierSubject([]byte("key"), identifier), nil
}

func (c *cluster) receipt(number int) api.Receipt {
	return api.Receipt{Province: "310000", Authority: "A", Number: uint64(number), Position: uint64(number) - 1, Recorded: at}
}

func (c *cluster) Find(_ context.Context, s Sending, rows []Row) (*api.Receipt, error) {
	for i := s.After; i < uint64(len(c.taken)); i++ {
		if reflect.DeepEqual(c.taken[i], events(rows)) {
			r := c.receipt(int(i) + 1)
			return &r, nil
		}
	}
	return nil, nil
}

func (c *cluster) Send(_ context.Context, _ Sending, rows []Row) (api.Receipt, error) {
	if i := slices.IndexFunc(rows, func(r Row) bool { return r.Subject == c.full }); i >= 0 {
		return api.Receipt{}, TooManyEvents{i}
	}
	c.calls++
	if c.calls == c.failAt && !c.takesBefore {
		return api.Receipt{}, errCut
	}
	c.taken = append(c.taken, events(rows))
	if c.calls == c.failAt {
		return api.Receipt{}, errCut
	}
	return c.receipt(len(c.taken)), nil
}

// file returns n events that form batches of ten, because corrections with the same key cannot share a batch.
func file(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, `{"subject":"%064x","status":"valid","corrects":{"position":%d,"index":0}}`+"\n", i%10+1, i)
	}
	return b.String()
}

func sendAll(t *testing.T, text, receiptFile string, to Sender) (*Receipt, error) {
	t.Helper()
	format := CSV
	if strings.HasPrefix(text, "{") {
		format = NDJSON
	}
	f, err := Open(strings.NewReader(text), format, at)
	if err != nil {
		t.Fatal(err)
	}
	r, err := OpenReceipt(receiptFile, Header{File: f.Digest, Events: f.Events, Province: "310000", Authority: "A", Begun: at})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	return r, Send(context.Background(), f, r, to, func(*Receipt) {})
}

// An interrupted run resumes, and each event is accepted once.
func TestSendCut(t *testing.T) {
	text := file(45) // five batches
	for failAt := range 7 {
		for _, takesBefore := range []bool{false, true} {
			c := &cluster{failAt: failAt, takesBefore: takesBefore}
			receiptFile := filepath.Join(t.TempDir(), "receipt")
			_, cut := sendAll(t, text, receiptFile, c)
			if failed := failAt >= 1 && failAt <= 5; failed != errors.Is(cut, errCut) {
				t.Fatalf("cut at %d: %v", failAt, cut)
			}
			r, err := sendAll(t, text, receiptFile, c)
			total := 0
			for _, b := range c.taken {
				total += len(b)
			}
			if err != nil || r.Done != 45 || r.Batches != 5 || total != 45 || len(c.taken) != 5 {
				t.Errorf("cut at %d (taken: %v): %v, %d events done in %d batches; the cluster took %d in %d, want 45 in 5", failAt, takesBefore, err, r.Done, r.Batches, total, len(c.taken))
			}
		}
	}
}

// Identifiers are resolved to subjects. A failed lookup does not skip the event.
func TestSendIdentifiers(t *testing.T) {
	const text = "identifier,handle,status\nverbatim:1.2.156.3005.2.A.B.C.001.D,,revoked\n,000102030405060708090a0b0c0d0e0f,revoked\n"
	c := &cluster{mute: true}
	receiptFile := filepath.Join(t.TempDir(), "receipt")
	if _, err := sendAll(t, text, receiptFile, c); !errors.Is(err, errCut) || len(c.taken) != 0 {
		t.Fatalf("Send without an answer = %v, %d batches taken, want %v and none", err, len(c.taken), errCut)
	}
	c.mute = false
	if _, err := sendAll(t, text, receiptFile, c); err != nil {
		t.Fatal(err)
	}
	want := statuslog.IdentifierSubject([]byte("key"), "1.2.156.3005.2.A.B.C.001.D")
	if len(c.taken) != 1 || len(c.taken[0]) != 2 || c.taken[0][0].Subject != want {
		t.Errorf("taken: %v, want one batch of two events, the first about %s", c.taken, want)
	}
}

// A crash may truncate the receipt at any byte.
func TestReceiptCut(t *testing.T) {
	text := file(25)
	dir := t.TempDir()
	whole := filepath.Join(dir, "whole")
	first := new(cluster)
	if _, err := sendAll(t, text, whole, first); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(whole)
	if err != nil {
		t.Fatal(err)
	}
	for cut := range len(data) {
		if cut > 0 && data[cut-1] != '\n' && cut%17 != 0 {
			continue // at each line's end, and at some bytes between
		}
		// Reset the cluster to that moment. It may have accepted a batch that has only a "sending" line.
		lines := strings.Count(string(data[:cut]), "\n")
		c := &cluster{taken: append([][]statuslog.Event(nil), first.taken[:lines/2]...)}
		path := filepath.Join(dir, fmt.Sprintf("cut-%d", cut))
		if err := os.WriteFile(path, data[:cut], 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := sendAll(t, text, path, c)
		if err != nil || r.Done != 25 || !reflect.DeepEqual(c.taken, first.taken) {
			t.Errorf("cut after %d bytes: %v, %d done, %d batches taken, want the three of a run that was not cut", cut, err, r.Done, len(c.taken))
		}
	}
}

func TestOpenReceiptRefuses(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "receipt")
	h := Header{File: trust.Digest{1}, Events: 3, Province: "310000", Authority: "A", Begun: at}
	r, err := OpenReceipt(path, h)
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	other, changed := h, h
	other.Authority, changed.File = "B", trust.Digest{2}
	for _, c := range []struct {
		name string
		h    Header
		more string
		want string
	}{
		{"another authority", other, "", "another authority"},
		{"a file that changed", changed, "", "the file has changed; use"},
		{"garbage", h, "x\n", "line 2"},
		{"a second header", h, `{"header":{"formatVersion":1,"file":"` + h.File.String() + `","events":3,"province":"310000","authority":"A","operator":false,"begun":"2027-01-15T08:00:00Z"}}` + "\n", "line 2 does not follow"},
		{"a receipt for nothing", h, `{"sent":{"from":0,"count":1,"receipt":{}}}` + "\n", "line 2"},
		{"more events than there are", h, `{"sending":{"from":0,"count":4,"after":0}}` + "\n", "line 2 does not follow"},
		{"events left out", h, `{"sending":{"from":1,"count":1,"after":0}}` + "\n", "line 2 does not follow"},
	} {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		spoilt := filepath.Join(dir, "spoilt")
		if err := os.WriteFile(spoilt, append(data, c.more...), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenReceipt(spoilt, c.h); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: OpenReceipt = %v, want %q", c.name, err, c.want)
		}
	}
}

// FuzzReceipt checks that a receipt never covers more events than the file has.
func FuzzReceipt(f *testing.F) {
	f.Add([]byte(`{"header":{"formatVersion":1,"file":"` + trust.Digest{1}.String() + `","events":3,"province":"310000","authority":"A","operator":false,"begun":"2027-01-15T08:00:00Z"}}` + "\n" + `{"sending":{"from":0,"count":2,"after":7}}` + "\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var r Receipt
		if err := r.read(data); err == nil && (r.Done < 0 || r.Done > r.Header.Events) {
			t.Errorf("%d of %d events done", r.Done, r.Header.Events)
		}
	})
}

// The lines of a credential with too many events are left out. The rest is sent once, also across an interruption.
func TestSendOmitsLinesOfAFullHistory(t *testing.T) {
	text := file(21) // the last batch has only the full credential
	for failAt := range 3 {
		c := &cluster{failAt: failAt, takesBefore: true, full: trust.Subject{31: 1}}
		receiptFile := filepath.Join(t.TempDir(), "receipt")
		_, _ = sendAll(t, text, receiptFile, c)
		r, err := sendAll(t, text, receiptFile, c)
		if err != nil || r.Done != 21 || r.Batches != 2 || len(slices.Concat(c.taken...)) != 18 || !slices.Equal(r.omitted, []int{0, 10, 20}) {
			t.Errorf("cut at %d: %v, %d done, %d taken, omitted %v, want 21 done, 18 taken, omitted [0 10 20]", failAt, err, r.Done, len(slices.Concat(c.taken...)), r.omitted)
		}
	}
}
