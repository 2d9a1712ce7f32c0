package bench

import (
	"bytes"
	"compress/flate"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/verdict"
)

// around returns a function that goes round the documents, beginning at another one for each worker.
func around(all []*document, worker int) func() *document {
	at := worker * 131 % len(all)
	return func() *document {
		d := all[at]
		at = (at + 1) % len(all)
		return d
	}
}

// rawOf does for one document after the other what no verdict on it can avoid, with the libraries' own functions and rooms
// that are used again.
func rawOf(all []*document, worker int) func() error {
	next := around(all, worker)
	var source strings.Reader
	inflater := flate.NewReader(&source)
	room := make([]byte, 64<<10)
	var sum byte
	return func() error {
		d := next()
		for _, p := range d.packed {
			source.Reset(p.data)
			if err := inflater.(flate.Resetter).Reset(&source, nil); err != nil {
				return err
			}
			h := sm3.New()
			for {
				n, err := inflater.Read(room)
				if p.hashed > 0 {
					h.Write(room[:n])
				}
				if err == io.EOF {
					break
				} else if err != nil {
					return err
				}
			}
			if p.hashed > 0 {
				sum ^= h.Sum(room[:0])[0]
			}
		}
		for _, data := range d.hashed {
			digest := sm3.Sum(data)
			sum ^= digest[0]
		}
		for _, s := range d.signed {
			if !sm2sig.ReferenceVerify(s.key, s.message, s.der) {
				return fmt.Errorf("%w: a good signature does not verify with the library", errWrongAnswer)
			}
		}
		return nil
	}
}

// verdictsOf takes all steps from the bytes to the verdict, for one document after the other.
func (s *subject) verdictsOf(all []*document, worker int) func() error {
	next := around(all, worker)
	return func() error {
		v, err := s.judgeDocument(next())
		if err != nil {
			return err
		}
		if v.Result != verdict.Valid || slices.ContainsFunc(v.Reasons, func(r verdict.Reason) bool { return r.Code != verdict.CoverageNone }) {
			return fmt.Errorf("%w: %s %v, want valid", errWrongAnswer, v.Result, v.Reasons)
		}
		return nil
	}
}

func (s *subject) judgeDocument(d *document) (*verdict.Verdict, error) {
	reading := s.Registry.Reading()
	defer reading.Close()
	c, err := formats.Read(d.text, nil)
	if err != nil {
		return nil, err
	}
	q := verdict.Input{Now: trust.TimeOf(time.Now()), Request: verdict.Request{Nonce: d.nonce, Audience: d.audience}}
	return verdict.Judge(reading.View, reading, c, q), nil
}

// seeDocumentFail shows that the check of an answer can fail: on a signature that is asked to be another's.
func (s *subject) seeDocumentFail(d *document) error {
	reading := s.Registry.Reading()
	defer reading.Close()
	c, err := formats.Read(d.text, nil)
	if err != nil {
		return err
	}
	c.Signature = bytes.Clone(c.Signature)
	c.Signature[len(c.Signature)-1] ^= 1
	v := verdict.Judge(reading.View, reading, c, verdict.Input{Now: trust.TimeOf(time.Now()), Request: verdict.Request{Nonce: d.nonce, Audience: d.audience}})
	if v.Result != verdict.Invalid || !v.Has(verdict.SignatureInvalid) {
		return fmt.Errorf("%w: %s for a signature with a flipped bit", errWrongAnswer, v.Result)
	}
	return nil
}

// memoryOverUnpacked reads a file and keeps it, and returns all memory that was asked for on the way, in relation to what the
// file unpacks to: what is held at the worst moment is no more than that. The median of all documents.
func memoryOverUnpacked(all []*document) (float64, error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var ratios []float64
	for _, d := range all {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c, err := formats.Read(d.text, nil)
		if err != nil {
			return 0, err
		}
		runtime.ReadMemStats(&after)
		runtime.KeepAlive(c)
		ratios = append(ratios, float64(after.TotalAlloc-before.TotalAlloc)/float64(d.unpacked))
	}
	return thousandths(median(ratios)), nil
}
