package statuslog

import (
	"cmp"
	"fmt"

	"github.com/hutong-project/hutong/trust"
)

// Kind is the type of an event's subject.
type Kind uint8

// The kinds, as encoded.
const (
	KindCredential  Kind = 1
	KindCertificate Kind = 2
	// KindSeal is an electronic seal (电子印章); see SealSubject.
	KindSeal Kind = 3
	// KindCRL is a CRL that was imported from a CA; see CRLAuthority.
	KindCRL Kind = 4
	// KindDispute is an objection (异议) to a credential. It never affects the status.
	KindDispute Kind = 5
	// KindIssuance is the signed content of a credential. It proves the age of that content and
	// never affects the status.
	KindIssuance Kind = 6

	// KindFile is the status of a signed range of a sealed file; see FileSubject. For this kind,
	// the status valid only lifts an earlier status.
	KindFile Kind = 7
	// KindAffirmation says that such a range is a credential in force unless KindFile says
	// otherwise. It never lifts a status.
	KindAffirmation Kind = 8
)

var kindNames = map[Kind]string{
	KindCredential:  "credential",
	KindCertificate: "certificate",
	KindSeal:        "seal",
	KindCRL:         "crl",
	KindDispute:     "dispute",
	KindIssuance:    "issuance",
	KindFile:        "file",
	KindAffirmation: "affirmation",
}

// IsKnown reports whether k is one of the kinds.
func (k Kind) IsKnown() bool { return k >= KindCredential && k <= KindAffirmation }

// HasFileSubject reports whether the subject of such an event is a FileSubject.
func (k Kind) HasFileSubject() bool { return k == KindFile || k == KindAffirmation }

// String returns the kind's name in JSON.
func (k Kind) String() string {
	if name := kindNames[k]; name != "" {
		return name
	}

	return fmt.Sprintf("kind %d", uint8(k))
}

// ParseKind parses the kind of an authority's new event.
func ParseKind(s string) (k Kind, err error) {
	if k.UnmarshalText([]byte(s)) != nil || k == KindCRL || k == KindDispute {
		return 0, trust.Refuse(trust.Malformed,
			"invalid kind %.40q: must be credential, certificate, seal, issuance, file or affirmation", s)
	}

	return k, nil
}

// MarshalText returns the kind's name. It fails for an unknown kind.
func (k Kind) MarshalText() ([]byte, error) {
	if !k.IsKnown() {
		return nil, fmt.Errorf("encoding an event kind: %s is unknown", k)
	}

	return []byte(k.String()), nil
}

// UnmarshalText parses the name of any kind that a log may contain.
func (k *Kind) UnmarshalText(text []byte) error {
	for kind, name := range kindNames {
		if name == string(text) {
			*k = kind
			return nil
		}
	}

	return trust.Refuse(trust.Malformed, "unknown kind %.40q", text)
}

// Status is the status of a subject. The values are those of 住建部 certState, plus those needed
// for re-issue. Zero means "no event".
type Status uint8

// The statuses, as encoded.
const (
	StatusValid       Status = 1  // 有效
	StatusSuspended   Status = 2  // 暂扣
	StatusRescinded   Status = 3  // 撤销
	StatusCancelled   Status = 4  // 注销
	StatusLapsed      Status = 5  // 失效
	StatusTransferred Status = 6  // 转出
	StatusRevoked     Status = 7  // 吊销
	StatusSuperseded  Status = 8  // 变更、延续: replaced by a successor
	StatusNotActive   Status = 9  // 未激活
	StatusDisputed    Status = 10 // only with KindDispute
	StatusSettled     Status = 11 // only with KindDispute
	StatusOther       Status = 99 // 其他

	// StatusInDoubt is a result of Fold or State.ApplyExpiry and never occurs in an event: the
	// authority has not settled a void entry.
	StatusInDoubt Status = 100
	// StatusExpired never occurs in an event either. A reader derives it when the expiry date of a
	// valid event has passed.
	StatusExpired Status = 101
	// StatusUnknown stands for a name in a node's response that this release does not recognise. It
	// must never be treated as valid.
	StatusUnknown Status = 102
)

// statusSpellings lists each status with its English and Chinese name, its certState code if any,
// and other spellings that sources use.
var statusSpellings = []struct {
	status           Status
	english, chinese string
	certState        string
	aliases          []string
}{
	{StatusValid, "valid", "有效", "01", nil},
	{StatusSuspended, "suspended", "暂扣", "02", nil},
	{StatusRescinded, "rescinded", "撤销", "03", nil},
	{StatusCancelled, "cancelled", "注销", "04", nil},
	{StatusLapsed, "lapsed", "失效", "05", nil},
	{StatusTransferred, "transferred", "转出", "06", []string{"办理转出"}},
	{StatusRevoked, "revoked", "吊销", "07", nil},
	// 延续 alone is rejected: sources use it for the operation that creates the new, valid record.
	{StatusSuperseded, "superseded", "已变更", "", []string{"变更", "已延续"}},
	{StatusNotActive, "not-active", "未激活", "", nil},
	{StatusDisputed, "disputed", "异议处理中", "", nil},
	{StatusSettled, "settled", "异议已办结", "", nil},
	{StatusOther, "other", "其他", "99", nil},
	{StatusInDoubt, "in-doubt", "状态存疑", "", nil},
	{StatusExpired, "expired", "已过期", "", nil},
	{StatusUnknown, "unknown", "未知", "", nil},
}

// statusBySpelling maps every accepted spelling to its status. namesByStatus maps a status to its
// English and Chinese names.
var statusBySpelling, namesByStatus = func() (map[string]Status, map[Status][2]string) {
	statuses := map[string]Status{}
	names := map[Status][2]string{}
	for _, row := range statusSpellings {
		for _, spelling := range append([]string{row.english, row.chinese, row.certState}, row.aliases...) {
			if spelling != "" {
				statuses[spelling] = row.status
			}
		}

		names[row.status] = [2]string{row.english, row.chinese}
	}

	return statuses, names
}()

// ParseStatus parses an exact English name ("revoked"), Chinese name ("吊销") or two-digit
// certState code ("07"). It rejects the statuses that an authority cannot set: those of a dispute,
// and those that a reader derives.
func ParseStatus(s string) (Status, error) {
	if v, ok := statusBySpelling[s]; ok && v.IsKnown() && !v.isDisputeStatus() {
		return v, nil
	}

	return 0, trust.Refuse(trust.Malformed,
		"invalid status %.40q: expected a name such as revoked or 吊销, or a certState code (01 to 07, or 99)", s)
}

// IsKnown reports whether an event may have the status s.
func (s Status) IsKnown() bool { return (s >= StatusValid && s <= StatusSettled) || s == StatusOther }

func (s Status) isDerived() bool {
	return s == StatusInDoubt || s == StatusExpired || s == StatusUnknown
}

// String returns the English name, as in JSON, or "none" for the zero Status.
func (s Status) String() string {
	if names, ok := namesByStatus[s]; ok {
		return names[0]
	}

	if s == 0 {
		return "none"
	}

	return fmt.Sprintf("status %d", uint8(s))
}

// Chinese returns the Chinese name, or "无" for the zero Status.
func (s Status) Chinese() string {
	if names, ok := namesByStatus[s]; ok {
		return names[1]
	}

	if s == 0 {
		return "无"
	}

	return fmt.Sprintf("状态 %d", uint8(s))
}

// IsFinal reports whether only a correction reverses s. 转出 is not final: a transfer may be called
// off.
func (s Status) IsFinal() bool {
	switch s {
	case StatusRescinded, StatusCancelled, StatusLapsed, StatusRevoked, StatusSuperseded:
		return true
	}

	return false
}

// MarshalText returns the English name. It fails for an unknown status.
func (s Status) MarshalText() ([]byte, error) {
	if !s.IsKnown() && !s.isDerived() {
		return nil, fmt.Errorf("encoding a status: %s is unknown", s)
	}

	return []byte(s.String()), nil
}

// UnmarshalText reads a status in a node's response. It accepts the same spellings as ParseStatus,
// the statuses of a dispute, and those that a reader derives. Any other text is StatusUnknown, so
// it never fails. Use ParseStatus for all other input.
func (s *Status) UnmarshalText(text []byte) error {
	*s = cmp.Or(statusBySpelling[string(text)], StatusUnknown)
	return nil
}
