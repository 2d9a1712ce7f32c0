package sheet

var answersByWord = map[string]bool{
	"yes": true,
	"y":   true,
	"是":   true,
	"同意":  true,
	"":    false,
	"no":  false,
	"n":   false,
	"否":   false,
	"不同意": false,
}

// ParseYesNo reads a cell in which a person answers a question, in English or Chinese. An empty cell means
// no. ok is false for any other text.
func ParseYesNo(cell string) (isYes, ok bool) {
	isYes, ok = answersByWord[Word(cell)]
	return isYes, ok
}
