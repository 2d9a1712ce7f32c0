package receipt

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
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

// A Finding is the result of checking a receipt. It says nothing about the credential's present
// status.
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

// A PastVerdict is the content of a verification receipt, as a Finding repeats it.
type PastVerdict Receipt

// A PastReason is the message of one reason code of a PastVerdict.
type PastReason struct {
	Code verdict.Code `json:"code"`
	ZH   string       `json:"zh"`
	EN   string       `json:"en"`
}

var (
	confirmed = Finding{
		Outcome: Confirmed,
		ZH:      "回执由该省签发，未被改动",
		EN:      "The province signed this receipt, and it is unchanged.",
	}
	forged = Finding{
		Outcome: Refused,
		ZH:      "回执被改动过，或不是该省签发的",
		EN:      "The receipt was altered, or the province did not sign it.",
	}
	unread = Finding{Outcome: NotRead, ZH: "没有读到完整的回执", EN: "No complete receipt was read."}
	newer  = Finding{
		Outcome: NotRead,
		ZH:      "回执的格式版本高于本程序能读的版本；请升级，或到已升级的节点查验",
		EN:      "The receipt has a later format version than this program reads. Upgrade the program, or ask a node that is upgraded.",
	}
	unlisted = Finding{
		Outcome: Indeterminate,
		ZH:      "国家清单中没有回执所用的密钥，无法验证签名，不能排除伪造",
		EN:      "The national list lacks the receipt's key, so its signature cannot be checked. The receipt may be forged.",
	}
	lapsed = Finding{
		Outcome: Indeterminate,
		ZH:      "签名相符，但国家清单不认可该密钥签发此回执，不能排除冒用",
		EN:      "The signature is good, but the national list does not accept its key for this receipt. The key may have been stolen.",
	}
)

func (f Finding) because(err error) Finding {
	f.Detail = err.Error()
	return f
}

// Check reads a receipt of either kind, in any form that Read accepts, and judges it under l, the
// newest national list. An older list must not be used: a key that has left the list may have been
// stolen, and a thief can backdate receipts.
//
//   - Confirmed: l admits the province, and one of its head keys signed, or a retired one and the
//     receipt's time is at most its Until.
//   - Refused: the envelope names a head key or a retired head key of the province, and no such key
//     has a valid signature.
//   - Indeterminate: any other well-formed receipt. One under an unlisted key may be genuine: the
//     key was dropped, or l is out of date.
//   - NotRead: the input is no receipt, or one of a later version. Detail then names both versions.
func Check(data []byte, l *national.List, b *budget.Budget) Finding {
	s, err := readEither(data, b)
	if refusal, ok := trust.AsRefusal(err); ok && refusal.Code == trust.UnsupportedVersion {
		return newer.because(err)
	} else if err != nil {
		return unread.because(err)
	}

	if err = s.verify(l); err == nil {
		return s.shownIn(confirmed)
	}

	switch refusal, _ := trust.AsRefusal(err); refusal.Code {
	case trust.BadSignature:
		return forged.because(err)
	case trust.Expired:
		return s.shownIn(lapsed.because(err))
	default:
		return unlisted.because(err)
	}
}

// verify implements rules R1 to R3 for a receipt of the province code that states the time t.
// Refusals: UnknownKey (the envelope names no key of the province), BadSignature (none of those
// signed), Expired (one signed, but does not count for this receipt).
func verify(e *dsse.Envelope, l *national.List, code trust.Province, t trust.Time) error {
	p := entry(l, code)
	keys := national.PublicKeys(p.HeadKeys)
	until := map[trust.KeyID]trust.Time{}
	for _, k := range p.RetiredHeadKeys {
		keys = append(keys, k.Key)
		until[k.Key.ID()] = k.Until
	}

	keys = slices.DeleteFunc(keys, func(k *sm2sig.PublicKey) bool {
		return !slices.ContainsFunc(e.Signatures, func(s dsse.Signature) bool { return s.KeyID == k.ID().String() })
	})
	if len(keys) == 0 {
		return trust.Refuse(trust.UnknownKey, "national list %d does not allow the receipt's key to sign for %s",
			l.Sequence, code)
	}

	signed, err := e.Verify(e.PayloadType, keys, 1) // the parser has checked the payload type
	if err != nil {
		return trust.Refuse(trust.BadSignature, "the receipt was altered or forged")
	}

	if p.Status != national.Admitted {
		return trust.Refuse(trust.Expired, "national list %d does not admit %s", l.Sequence, code)
	}

	for _, id := range signed {
		if last, retired := until[id]; !retired || t <= last {
			return nil
		}
	}

	return trust.Refuse(trust.Expired, "the receipt states the time %s, but its key was retired at %s",
		t, until[signed[0]])
}

// A statement is a receipt of either kind, not yet verified.
type statement struct {
	receipt *Receipt
	batch   *Batch
	verify  func(*national.List) error
}

func readEither(data []byte, b *budget.Budget) (statement, error) {
	envelope, err := envelopeIn(data, b)
	if err != nil {
		return statement{}, err
	}

	if e, err := dsse.Parse(envelope, len(envelope)); err == nil && e.PayloadType == BatchPayloadType {
		d, err := ReadBatch(envelope)
		if err != nil {
			return statement{}, err
		}

		return statement{batch: &d.Batch, verify: d.Verify}, nil
	}

	d, err := parse(envelope)
	if err != nil {
		return statement{}, err
	}

	return statement{receipt: &d.Receipt, verify: d.Verify}, nil
}

// shownIn returns f with the content of s.
func (s statement) shownIn(f Finding) Finding {
	f.Receipt = (*PastVerdict)(s.receipt)
	f.Batch = s.batch
	if s.receipt != nil {
		for _, code := range s.receipt.Reasons {
			if zh, en, known := verdict.Message(code); known {
				f.Reasons = append(f.Reasons, PastReason{code, zh, en})
			}
		}
	}

	return f
}
