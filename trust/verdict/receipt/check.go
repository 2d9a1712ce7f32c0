package receipt

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
)

// An Outcome says whether a receipt is genuine. It has no word in common with a credential's "valid".
type Outcome string

// The outcomes.
const (
	Confirmed     Outcome = "confirmed"
	Refused       Outcome = "refused"
	Indeterminate Outcome = "indeterminate"
	NotRead       Outcome = "not-read"
)

// A Finding is the result of Check. It says nothing about the credential's present status.
type Finding struct {
	Outcome Outcome `json:"outcome"` // confirmed, refused, indeterminate or not-read
	ZH      string  `json:"zh"`
	EN      string  `json:"en"`
	Detail  string  `json:"detail,omitzero"`

	// These are present only if a signature verified.
	Receipt *PastVerdict `json:"receipt,omitzero"`
	Reasons []PastReason `json:"reasons,omitzero"` // the messages of the receipt's reason codes
	Batch   *Batch       `json:"batch,omitzero"`   // in place of receipt, for the receipt of a status batch
}

// A PastVerdict is a Receipt in a Finding.
type PastVerdict Receipt

// A PastReason is the message of one of its reason codes.
type PastReason struct {
	Code verdict.Code `json:"code"`
	ZH   string       `json:"zh"`
	EN   string       `json:"en"`
}

var (
	confirmed = Finding{Outcome: Confirmed, ZH: "回执由该省签发，未被改动", EN: "The province signed this receipt, and it is unchanged."}
	forged    = Finding{Outcome: Refused, ZH: "回执被改动过，或不是该省签发的", EN: "The receipt was altered, or the province did not sign it."}
	unread    = Finding{Outcome: NotRead, ZH: "没有读到完整的回执", EN: "No complete receipt was read."}
	noList    = Finding{Outcome: Indeterminate, ZH: "这里没有回执所依据的国家清单，无法验证签名", EN: "The national list that the receipt names is not available here, so its signature cannot be checked."}
	retired   = Finding{Outcome: Indeterminate, ZH: "签名相符，但所用密钥现已不在国家清单中，不能排除冒用", EN: "The signature is good, but its key no longer counts in the national list. It may have been stolen."}
)

func (f Finding) because(format string, args ...any) Finding {
	f.Detail = fmt.Sprintf(format, args...)
	return f
}

// Earlier returns the national list with a number below that of the list in force, or nil if it is not available.
type Earlier func(sequence uint64) (*national.List, error)

// Check reads a receipt of either kind, in any form that Read accepts. It confirms it only under l, the national list in force: a key
// that has left the list may have been stolen, and a thief can backdate receipts. The only errors are those of earlier.
func Check(data []byte, l *national.List, earlier Earlier, b *budget.Budget) (Finding, error) {
	s, err := readEither(data, b)
	if err != nil {
		return unread.because("%v", err), nil
	}
	if err = s.verify(l); err == nil {
		return s.shownIn(confirmed), nil
	}
	if refusal, _ := trust.AsRefusal(err); refusal.Code != trust.UnknownKey || s.named == l.Sequence || s.named == 0 {
		return forged.because("%v", err), nil
	}
	var then *national.List
	if s.named < l.Sequence {
		var failed error
		if then, failed = earlier(s.named); failed != nil {
			return Finding{}, failed
		}
	}
	switch {
	case then == nil:
		return noList.because("%v; ask a node that has list %d, which the receipt names", err, s.named), nil
	case s.verify(then) != nil:
		return forged.because("%v", err), nil
	}
	return s.shownIn(retired.because("%v; list %d did, and the signature is good: ask the province why the key was retired", err, s.named)), nil
}

// A statement is a receipt of either kind, not yet verified.
type statement struct {
	receipt *Receipt
	batch   *Batch
	named   uint64 // the national list under which it claims to be signed
	verify  func(*national.List) error
}

func readEither(data []byte, b *budget.Budget) (statement, error) {
	envelope, err := envelopeIn(data, b)
	if err != nil {
		return statement{}, err
	}
	if d, err := ReadBatch(envelope); err == nil {
		return statement{batch: &d.Batch, named: d.NationalList, verify: d.Verify}, nil
	}
	d, err := parse(envelope)
	if err != nil {
		return statement{}, err
	}
	return statement{receipt: &d.Receipt, named: d.Evidence.NationalList, verify: d.Verify}, nil
}

// shownIn returns f with the content of s.
func (s statement) shownIn(f Finding) Finding {
	f.Receipt, f.Batch = (*PastVerdict)(s.receipt), s.batch
	if s.receipt != nil {
		for _, code := range s.receipt.Reasons {
			if zh, en, known := verdict.Message(code); known {
				f.Reasons = append(f.Reasons, PastReason{code, zh, en})
			}
		}
	}
	return f
}
