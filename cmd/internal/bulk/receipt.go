package bulk

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const receiptVersion = 1

const (
	// maxReceiptBytes limits a receipt file. A batch usually takes 600 bytes.
	maxReceiptBytes = 64 << 20
	// roomForBatch exceeds the size of a batch's two lines, even if all its events are overruled or omitted.
	roomForBatch = 32 << 10
)

// A Header identifies the file and the authority of a receipt.
type Header struct {
	Version   int            `json:"formatVersion"`
	File      trust.Digest   `json:"file"` // SM3 of the file
	Events    int            `json:"events"`
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	Operator  bool           `json:"operator"` // the cluster signs
	Begun     trust.Time     `json:"begun"`    // start of the first run: the default effective time
}

// A Sending records a batch before it is sent, so that a later run can find it if the outcome is unknown.
type Sending struct {
	From  int    `json:"from"` // number of events before the batch
	Count int    `json:"count"`
	After uint64 `json:"after"` // number of the last batch that the cluster had accepted
	// Omitted lists the events, by index, that the cluster rejected because their credential has too many. The batch is sent without them.
	Omitted []int `json:"omitted,omitzero"`
}

// A Sent records an accepted batch.
type Sent struct {
	From    int         `json:"from"`
	Count   int         `json:"count"`
	Receipt api.Receipt `json:"receipt,omitzero"` // absent if all events were omitted
}

// line is one line of a receipt. Exactly one field is set.
type line struct {
	Header  *Header  `json:"header,omitzero"`
	Sending *Sending `json:"sending,omitzero"`
	Sent    *Sent    `json:"sent,omitzero"`
}

// A Receipt is a progress file. A line is appended and synced before and after each batch. It is not safe for concurrent use.
type Receipt struct {
	Header  Header
	Done    int      // number of accepted events
	Batches int      // number of accepted batches
	Open    *Sending // the batch with an unknown outcome, or nil
	Last    *Sent    // the last accepted batch, or nil

	overruled []int // events that a final status overruled, as indexes into File.order
	omitted   []int // likewise, those that were not sent
	file      *os.File
}

// Begun returns Header.Begun of the receipt at path, or now if there is no receipt.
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
	if errors.Is(err, io.EOF) { // no complete header, so nothing has been sent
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

// OpenReceipt opens or creates the receipt at path. An existing header must equal h. A truncated last line is dropped.
func OpenReceipt(path string, h Header) (*Receipt, error) {
	h.Version = receiptVersion
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	r := &Receipt{file: f}
	if err := r.load(h); err != nil {
		return nil, errors.Join(fmt.Errorf("reading the receipt %s: %w", path, err), f.Close())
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
	switch {
	case len(whole) == 0: // no complete header, so nothing has been sent
		r.Header = want
	case r.Header.File != want.File || r.Header.Events != want.Events:
		return errors.New("it belongs to another file, or the file has changed; use another receipt to send this file from the start")
	case r.Header != want:
		return errors.New("it belongs to another authority or signing mode")
	}
	if err := r.file.Truncate(int64(len(whole))); err != nil {
		return err
	}
	if _, err := r.file.Seek(0, io.SeekEnd); err != nil || len(whole) > 0 {
		return err
	}
	return r.add(line{Header: &want})
}

// read replays complete lines.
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
			r.Open, ok = s, s.From == r.Done && s.Count > 0 && s.Count <= r.Header.Events-s.From &&
				!slices.ContainsFunc(s.Omitted, func(i int) bool { return i < 0 || i >= s.Count })
		case l.Sent != nil:
			ok = r.Open != nil && l.Sent.From == r.Open.From && l.Sent.Count == r.Open.Count
			if ok {
				r.markSent(l.Sent)
			}
		}
		if !ok {
			return fmt.Errorf("line %d does not follow those before it", n)
		}
	}
	return nil
}

func (r *Receipt) markSent(s *Sent) {
	sent := r.Open.sent()
	for _, i := range s.Receipt.Overruled {
		if i >= 0 && i < len(sent) {
			r.overruled = append(r.overruled, s.From+sent[i])
		}
	}
	for _, i := range r.Open.Omitted {
		r.omitted = append(r.omitted, s.From+i)
	}
	if r.Open, r.Done = nil, s.From+s.Count; len(sent) > 0 {
		r.Last, r.Batches = s, r.Batches+1
	}
}

// sent returns the indexes of the events that are not omitted.
func (s *Sending) sent() (indexes []int) {
	for i := range s.Count {
		if !slices.Contains(s.Omitted, i) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// add appends a line and syncs the file.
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

// Sending records that a batch is about to be sent. It fails if the batch's two lines could exceed the size limit of the file.
func (r *Receipt) Sending(s Sending) error {
	info, err := r.file.Stat()
	if err != nil {
		return err
	}
	if info.Size()+roomForBatch > maxReceiptBytes {
		return fmt.Errorf("the receipt %s is full, with %d events sent; move the remaining events to a new file", r.file.Name(), s.From)
	}
	r.Open = &s
	return r.add(line{Sending: &s})
}

// Sent records an accepted batch.
func (r *Receipt) Sent(s Sent) error {
	r.markSent(&s)
	return r.add(line{Sent: &s})
}

// Close closes the file.
func (r *Receipt) Close() error { return r.file.Close() }
