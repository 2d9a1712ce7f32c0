package bulk

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// receiptVersion is the one version of a receipt that is read and written.
const receiptVersion = 1

const (
	// maxReceiptBytes bounds a receipt: some 600 bytes a batch.
	maxReceiptBytes = 64 << 20
	// roomForBatch is more than the two lines of a batch take.
	roomForBatch = 32 << 10
)

// A Header says what a receipt is about.
type Header struct {
	Version   int            `json:"formatVersion"`
	File      trust.Digest   `json:"file"` // SM3 of the file
	Events    int            `json:"events"`
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	Operator  bool           `json:"operator"` // the cluster signs
	Begun     trust.Time     `json:"begun"`    // from when on events count that name no time
}

// A Sending is a batch before it is sent, so that it is found again when nobody knows what became of it.
type Sending struct {
	From  int    `json:"from"` // events before it
	Count int    `json:"count"`
	After uint64 `json:"after"` // number of the last batch that the cluster had taken
}

// A Sent is a batch whose receipt is there.
type Sent struct {
	From    int             `json:"from"`
	Count   int             `json:"count"`
	Receipt httpapi.Receipt `json:"receipt"`
}

// line is one line of a receipt; exactly one member is there.
type line struct {
	Header  *Header  `json:"header,omitzero"`
	Sending *Sending `json:"sending,omitzero"`
	Sent    *Sent    `json:"sent,omitzero"`
}

// A Receipt is a file to which a line is added before and after each batch, and made durable. It is used by one goroutine.
type Receipt struct {
	Header  Header
	Done    int      // events whose receipt is there
	Batches int      // and their batches
	Open    *Sending // a batch of which nothing is known; nil: none
	Last    *Sent    // nil: none

	overruled []int // events that a final status overruled, as indexes into File.order
	file      *os.File
}

// Begun returns when the first run over the file began whose receipt is at path; now, where there is none. Events that name no
// time count from then on.
func Begun(path string, now trust.Time) (trust.Time, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return now, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	first, err := bufio.NewReaderSize(io.LimitReader(f, roomForBatch), roomForBatch).ReadBytes('\n')
	if errors.Is(err, io.EOF) { // cut off at the very first line: nothing has been sent
		return now, nil
	}
	r := &Receipt{}
	if err == nil {
		err = r.read(first)
	}
	if err != nil {
		return 0, fmt.Errorf("reading the receipt %s: %w", path, err)
	}
	return r.Header.Begun, nil
}

// OpenReceipt opens the receipt at path for the file and the authority that h names, or makes it. A line that was cut off while it was written is dropped.
func OpenReceipt(path string, h Header) (*Receipt, error) {
	h.Version = receiptVersion
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return createReceipt(path, h)
	}
	if err != nil {
		return nil, err
	}
	r := &Receipt{file: f}
	if err := r.load(h); err != nil {
		return nil, errors.Join(fmt.Errorf("reading the receipt %s: %w", path, err), f.Close())
	}
	return r, nil
}

func createReceipt(path string, h Header) (*Receipt, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	r := &Receipt{Header: h, file: f}
	if err := r.add(line{Header: &h}); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return r, nil
}

func (r *Receipt) load(want Header) error {
	data, err := io.ReadAll(io.LimitReader(r.file, maxReceiptBytes+1))
	if err != nil {
		return err
	}
	if len(data) > maxReceiptBytes {
		return fmt.Errorf("it has more than %d bytes", maxReceiptBytes)
	}
	whole := data[:bytes.LastIndexByte(data, '\n')+1]
	if err := r.read(whole); err != nil {
		return err
	}
	if len(whole) == 0 { // cut off at the very first line: nothing has been sent
		r.Header = want
		if err := r.file.Truncate(0); err != nil {
			return err
		}
		if _, err := r.file.Seek(0, io.SeekStart); err != nil {
			return err
		}
		return r.add(line{Header: &want})
	}
	switch {
	case r.Header.File != want.File || r.Header.Events != want.Events:
		return errors.New("it is of another file, or the file has changed since; name another receipt to send this file from its beginning")
	case r.Header != want:
		return errors.New("it is of another authority, or of another way of signing")
	}
	if err := r.file.Truncate(int64(len(whole))); err != nil {
		return err
	}
	_, err = r.file.Seek(int64(len(whole)), io.SeekStart)
	return err
}

// read reads whole lines.
func (r *Receipt) read(data []byte) error {
	for n := 1; len(data) > 0; n++ {
		text, rest, _ := bytes.Cut(data, []byte{'\n'})
		data = rest
		var l line
		if err := strictjson.Unmarshal(text, &l); err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
		ok := false
		switch {
		case (l.Header != nil) != (n == 1):
		case l.Header != nil:
			r.Header, ok = *l.Header, l.Header.Version == receiptVersion
		case l.Sending != nil:
			s := l.Sending
			r.Open, ok = s, s.From == r.Done && s.Count > 0 && s.Count <= r.Header.Events-s.From
		case l.Sent != nil:
			ok = r.Open != nil && l.Sent.From == r.Open.From && l.Sent.Count == r.Open.Count
			r.settle(l.Sent)
		}
		if !ok {
			return fmt.Errorf("line %d does not follow those before it", n)
		}
	}
	return nil
}

func (r *Receipt) settle(s *Sent) {
	r.Open, r.Last = nil, s
	r.Done, r.Batches = s.From+s.Count, r.Batches+1
	for _, i := range s.Receipt.Overruled {
		if i >= 0 && i < s.Count {
			r.overruled = append(r.overruled, s.From+i)
		}
	}
}

// add adds a line and makes it durable.
func (r *Receipt) add(l line) error {
	text, err := strictjson.Marshal(l)
	if err != nil {
		return err
	}
	if _, err := r.file.Write(append(text, '\n')); err != nil {
		return err
	}
	return r.file.Sync()
}

// Sending notes that a batch is about to be sent. Where there is no room for its receipt, too, it is an error: a longer file
// could not be read again.
func (r *Receipt) Sending(s Sending) error {
	info, err := r.file.Stat()
	if err != nil {
		return err
	}
	if info.Size()+roomForBatch > maxReceiptBytes {
		return fmt.Errorf("the receipt %s is full, with %d events sent; put those after them into a file of their own", r.file.Name(), s.From)
	}
	r.Open = &s
	return r.add(line{Sending: &s})
}

// Sent notes a batch's receipt.
func (r *Receipt) Sent(s Sent) error {
	r.settle(&s)
	return r.add(line{Sent: &s})
}

// Close closes the file, which stays.
func (r *Receipt) Close() error { return r.file.Close() }
