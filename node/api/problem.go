package api

// A Problem is an RFC 9457 error response. Type is urn:hutong:problem: followed by the code.
type Problem struct {
	Type     string   `json:"type"`
	Title    string   `json:"title"`
	Status   int      `json:"status"`
	Detail   string   `json:"detail,omitzero"`
	Code     string   `json:"code"`
	Expected uint64   `json:"expected,omitzero"` // for the code wrong-number, the batch number to send
	Receipt  *Receipt `json:"receipt,omitzero"`  // for the code not-published, the receipt of the batch
	Events   []int    `json:"events,omitzero"`   // for the code too-many-events, the indexes of the events to leave out
}
