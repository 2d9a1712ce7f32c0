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

// An Outcome says whether a receipt is genuine. It avoids the word "valid", which is used for
// credentials.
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
	findingConfirmed = Finding{
		Outcome: Confirmed,
		ZH:      "回执由该省签发，未被改动",
		EN:      "The province signed this receipt, and it has not been altered.",
	}
	findingForged = Finding{
		Outcome: Refused,
		ZH:      "回执被改动过，或不是该省签发的",
		EN:      "The receipt was altered, or the province did not sign it.",
	}
	findingUnreadable   = Finding{Outcome: NotRead, ZH: "未识别到完整的回执", EN: "A complete receipt could not be read."}
	findingNewerVersion = Finding{
		Outcome: NotRead,
		ZH:      "回执的格式版本高于本程序支持的版本；请升级，或到已升级的节点查验",
		EN:      "The receipt uses a newer format version than this program supports. Upgrade the program, or check the receipt on an upgraded node.",
	}
	findingUnlistedKey = Finding{
		Outcome: Indeterminate,
		ZH:      "国家清单中没有回执所用的密钥，无法验证签名，不能排除伪造",
		EN:      "The receipt's key is not in the national list, so its signature cannot be checked. Forgery cannot be ruled out.",
	}
	findingKeyNotAccepted = Finding{
		Outcome: Indeterminate,
		ZH:      "签名相符，但国家清单不认可该密钥签发此回执，不能排除冒用",
		EN:      "The signature is correct, but the national list does not accept the signing key for this receipt. Misuse of the key cannot be ruled out.",
	}
)

func (f Finding) withDetail(err error) Finding {
	f.Detail = err.Error()
	return f
}

// Check reads a receipt of either kind, in any form that Read accepts, and judges it under
// nationalList, the newest national list. An older list must not be used: a key that has left the
// list may have been stolen, and an attacker can backdate receipts.
//
//   - Confirmed: nationalList admits the province, and one of its head keys signed, or a retired
//     head key signed and the receipt's time is not after that key's Until.
//   - Refused: the envelope names a head key or a retired head key of the province, and no such key
//     has a valid signature.
//   - Indeterminate: any other well-formed receipt. A receipt under an unlisted key may be genuine:
//     the key was dropped, or nationalList is out of date.
//   - NotRead: the input is not a receipt, or has a later format version, in which case Detail
//     names both versions.
func Check(data []byte, nationalList *national.List, workBudget *budget.Budget) Finding {
	parsed, err := parseAnyReceipt(data, workBudget)
	if refusal, ok := trust.AsRefusal(err); ok && refusal.Code == trust.UnsupportedVersion {
		return findingNewerVersion.withDetail(err)
	} else if err != nil {
		return findingUnreadable.withDetail(err)
	}

	if err = parsed.verify(nationalList); err == nil {
		return parsed.attachTo(findingConfirmed)
	}

	switch refusal, _ := trust.AsRefusal(err); refusal.Code {
	case trust.BadSignature:
		return findingForged.withDetail(err)
	case trust.Expired:
		return parsed.attachTo(findingKeyNotAccepted.withDetail(err))
	default:
		return findingUnlistedKey.withDetail(err)
	}
}

// verifyEnvelope implements rules R1 to R3 for a receipt from province that states the time
// signedAt. Refusals: UnknownKey (the envelope names no key of the province), BadSignature (none of
// the named keys signed), Expired (a key signed, but does not count for this receipt).
func verifyEnvelope(
	envelope *dsse.Envelope,
	nationalList *national.List,
	province trust.Province,
	signedAt trust.Time,
) error {
	entry := provinceEntry(nationalList, province)
	keys := national.PublicKeys(entry.HeadKeys)
	retiredAtByKey := map[trust.KeyID]trust.Time{}
	for _, k := range entry.RetiredHeadKeys {
		keys = append(keys, k.Key)
		retiredAtByKey[k.Key.ID()] = k.Until
	}

	keys = slices.DeleteFunc(keys, func(k *sm2sig.PublicKey) bool {
		return !slices.ContainsFunc(
			envelope.Signatures,
			func(s dsse.Signature) bool { return s.KeyID == k.ID().String() },
		)
	})
	if len(keys) == 0 {
		return trust.Refuse(trust.UnknownKey, "national list %d does not allow the receipt's key to sign for %s",
			nationalList.Sequence, province)
	}

	signerIDs, err := envelope.Verify(envelope.PayloadType, keys, 1) // the parser has checked the payload type
	if err != nil {
		return trust.Refuse(trust.BadSignature, "the receipt was altered or forged")
	}

	if entry.Status != national.Admitted {
		return trust.Refuse(trust.Expired, "national list %d does not admit %s", nationalList.Sequence, province)
	}

	for _, id := range signerIDs {
		if retiredAt, isRetired := retiredAtByKey[id]; !isRetired || signedAt <= retiredAt {
			return nil
		}
	}

	return trust.Refuse(trust.Expired, "the receipt states the time %s, but its key was retired at %s",
		signedAt, retiredAtByKey[signerIDs[0]])
}

// A parsedReceipt is a receipt of either kind, not yet verified.
type parsedReceipt struct {
	receipt *Receipt
	batch   *Batch
	verify  func(*national.List) error
}

func parseAnyReceipt(data []byte, workBudget *budget.Budget) (parsedReceipt, error) {
	rawEnvelope, err := extractEnvelope(data, workBudget)
	if err != nil {
		return parsedReceipt{}, err
	}

	if e, err := dsse.Parse(rawEnvelope, len(rawEnvelope)); err == nil && e.PayloadType == BatchPayloadType {
		d, err := ReadBatch(rawEnvelope)
		if err != nil {
			return parsedReceipt{}, err
		}

		return parsedReceipt{batch: &d.Batch, verify: d.Verify}, nil
	}

	d, err := parse(rawEnvelope)
	if err != nil {
		return parsedReceipt{}, err
	}

	return parsedReceipt{receipt: &d.Receipt, verify: d.Verify}, nil
}

// attachTo returns f with the receipt's content added.
func (r parsedReceipt) attachTo(f Finding) Finding {
	f.Receipt = (*PastVerdict)(r.receipt)
	f.Batch = r.batch
	if r.receipt != nil {
		for _, code := range r.receipt.Reasons {
			if zh, en, ok := verdict.CodeMessages(code); ok {
				f.Reasons = append(f.Reasons, PastReason{code, zh, en})
			}
		}
	}

	return f
}
