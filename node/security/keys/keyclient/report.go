package keyclient

import "github.com/hutong-project/hutong/trust"

// A Report is one key server's key inventory, its high-water marks, and the result of verifying its
// key usage log.
type Report struct {
	Device         string          `json:"device,omitzero"` // maker, model and serial number; empty for software
	Roles          []Role          `json:"roles"`
	Keys           []KeyInfo       `json:"keys"` // oldest first
	HighWaterMarks []HighWaterMark `json:"highWaterMarks"`
	UsageLog       UsageLog        `json:"usageLog"`
}

// An Origin says how a key entered a key server. It is stored in the key file, so every key server
// reports the same origin.
type Origin struct {
	Label    string     `json:"label"`
	Made     trust.Time `json:"made"`
	By       string     `json:"by"`                // the caller's user@host, according to the kernel
	Imported bool       `json:"imported,omitzero"` // it existed outside the key server before
	Index    uint32     `json:"index,omitzero"`    // in the device; 0 if the key server computes with the key
}

// A KeyInfo is an entry of the key inventory. The counts and times are those of one key server.
type KeyInfo struct {
	ID          trust.KeyID `json:"id"`
	Role        Role        `json:"role"`
	Origin      Origin      `json:"origin"`
	Uses        uint64      `json:"uses"`
	Failures    uint64      `json:"failures"` // includes refusals
	LastUsed    trust.Time  `json:"lastUsed,omitzero"`
	Destroyed   trust.Time  `json:"destroyed,omitzero"`
	DestroyedBy string      `json:"destroyedBy,omitzero"`
}

// A HighWaterMark is the highest-numbered statement of a series that a key server has signed, with
// any key. The server refuses to sign a lower number, or the same number with a different payload,
// because two statements with one number would be equivocation.
type HighWaterMark struct {
	Series  string       `json:"series"` // national, list/PROVINCE, head/PROVINCE or audit/LOG
	Epoch   uint64       `json:"epoch"`
	Number  uint64       `json:"number"`
	Payload trust.Digest `json:"payload,omitzero"` // SM3
}

// A UsageLog describes the key usage log.
type UsageLog struct {
	Since   trust.Time   `json:"since"`            // when the usage log began; older lines may have been deleted
	Lines   uint64       `json:"lines"`            // retained and verified
	Last    trust.Digest `json:"last"`             // check value of the last line
	Problem string       `json:"problem,omitzero"` // empty if the usage log is intact
}
