package counts

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	formatVersion = 1
	// maxRows of the longest kind fit into format.MaxBytes.
	maxRows = 4096
	// maxPlausible bounds the sum of one kind of rows: 11,574 in each second of the day.
	maxPlausible = 1_000_000_000
)

var format = dsse.Format{Name: "daily counts", PayloadType: "application/vnd.hutong.daily-counts+json", MaxBytes: 2 << 20}

var errNoKey = errors.New("this node has no head key that the national list names")

// A report is the counts of one cluster for one day.
type report struct {
	Version  int            `json:"formatVersion"`
	Province trust.Province `json:"province"`
	Day      Day            `json:"day"`
	Nodes    int            `json:"nodes"`            // whose shares are in it
	Partial  bool           `json:"partial,omitzero"` // the share of some node is absent or damaged
	Records  bool           `json:"records,omitzero"` // the cluster keeps records of use
	Few      bool           `json:"few,omitzero"`     // 1 to 9 verdicts are in no row
	Rows     []row          `json:"rows"`             // in ascending order
}

// nameOf returns the name of a report's bulletin.
func nameOf(code trust.Province, day Day) string { return string(code) + "-" + day.String() }

// entryOf returns a member's entry in the national list, or nil.
func entryOf(view *registry.View, code trust.Province) *national.Province {
	if view == nil || view.National == nil {
		return nil
	}
	entry, _ := view.National.Province(code)
	return entry
}

// reports tells whether the reports of a member count. entry may be nil.
func reports(entry *national.Province) bool {
	return entry != nil && entry.Status == national.Admitted && entry.Host == ""
}

// owner returns the member that may have a report with this name now, or nil.
func owner(view *registry.View, name string, now trust.Time) *national.Province {
	code, date, _ := strings.Cut(name, "-")
	entry := entryOf(view, trust.Province(code))
	var day Day
	if !reports(entry) || day.UnmarshalText([]byte(date)) != nil || day < max(oldest(now), dayOf(entry.Joined())) || day >= dayOf(now) {
		return nil
	}
	return entry
}

func hasHeadKey(entry *national.Province, id trust.KeyID) bool {
	return slices.ContainsFunc(entry.HeadKeys, func(k national.Key) bool { return k.Key.ID() == id })
}

// fill sets the rows of r from unmerged counts. If they are too many, fewer of them keep their details.
func (r *report) fill(t table) {
	for floor := uint64(minCount); floor <= maxPlausible; floor *= 2 {
		if r.Rows, r.Few = t.merge(floor); len(r.Rows) <= maxRows {
			return
		}
	}
}

// sign returns the envelope of r, signed by the first of keys that entry lists.
func (r *report) sign(entry *national.Province, keys []*sm2sig.PrivateKey) ([]byte, error) {
	i := slices.IndexFunc(keys, func(k *sm2sig.PrivateKey) bool { return hasHeadKey(entry, k.Public().ID()) })
	if i < 0 {
		return nil, errNoKey
	}
	payload, err := dsse.Payload(format, r, readPayload)
	if err != nil {
		return nil, err
	}
	return format.Sign(payload, keys[i])
}

// open checks the untrusted bulletin with this name, which belongs to entry. It returns the report and its signer. Refusals: TooLarge,
// Malformed, BadSignature.
func open(entry *national.Province, name string, raw []byte) (_ *report, signer trust.KeyID, _ error) {
	e, err := format.Parse(raw)
	if err != nil {
		return nil, signer, err
	}
	// Otherwise anybody could make any number of different bulletins from one report.
	if plain, err := e.Marshal(); err != nil || !bytes.Equal(plain, raw) || len(e.Signatures) != 1 {
		return nil, signer, trust.BadField("envelope", "want one signature and the deterministic encoding")
	}
	signers, err := e.Verify(format.PayloadType, national.PublicKeys(entry.HeadKeys), 1)
	if err != nil {
		return nil, signer, trust.Refuse(trust.BadSignature, "no head key of %s signed the daily counts", entry.Code)
	}
	r, err := readPayload(e.Payload)
	if err != nil {
		return nil, signer, err
	}
	if nameOf(r.Province, r.Day) != name {
		return nil, signer, trust.BadField("day", "the report is %s, want %s", nameOf(r.Province, r.Day), name)
	}
	return r, signers[0], nil
}

func readPayload(payload []byte) (*report, error) {
	r := new(report)
	if err := strictjson.Unmarshal(payload, r); err != nil {
		return nil, trust.BadField("payload", "%v", err)
	}
	if r.Version != formatVersion || r.Nodes < 1 || len(r.Rows) > maxRows {
		return nil, trust.BadField("payload", "want format version %d, some nodes and at most %d rows", formatVersion, maxRows)
	}
	for i, row := range r.Rows {
		if row.Count < minCount || !row.Key.wellFormed() || i > 0 && r.Rows[i-1].Key.compare(row.Key) >= 0 {
			return nil, trust.BadField("rows", "row %d is malformed, out of order or below %d", i, minCount)
		}
	}
	return r, nil
}

func (k key) wellFormed() bool {
	if !slices.Contains([]verdict.Result{verdict.Valid, verdict.Invalid, verdict.Indeterminate, verdict.NotRead, merged}, k.Result) {
		return false
	}
	home := trust.Province(k.Home).Valid()
	ofRecords := home && k.Authority+k.Type+k.Reason == ""
	switch k.Kind {
	case kindVerdict:
		return k.Verifier == "" && (home || k.Home == "" || k == k.without(upToHome)) &&
			plainCode.MatchString(k.Authority) && plainCode.MatchString(k.Type) && plainCode.MatchString(k.Reason)
	case kindSent:
		return k.Verifier == "" && ofRecords
	case kindReceived:
		return k.Verifier != "" && ofRecords
	}
	return false
}

// absurd tells whether no honest cluster can have counted r: it has too much, or more records for a home than verdicts.
func (r *report) absurd() bool {
	sums, verdicts, sent := map[string]uint64{}, map[string]uint64{}, map[string]uint64{}
	for _, row := range r.Rows {
		if sums[row.Key.Kind] += row.Count; sums[row.Key.Kind] > maxPlausible {
			return true
		}
		switch row.Key.Kind {
		case kindVerdict:
			verdicts[row.Key.Home] += row.Count
		case kindSent:
			sent[row.Key.Home] += row.Count
		}
	}
	for home, n := range sent {
		if n >= verdicts[home]+minCount { // merging takes fewer than minCount from a home
			return true
		}
	}
	return false
}
