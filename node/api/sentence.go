package api

// A Sentence is a human-readable text, in Chinese and in English. It is plain text, and may quote
// names that other provinces chose.
type Sentence struct {
	ZH string `json:"zh"`
	EN string `json:"en"`
}
