package list

// For tests that count the work.
var (
	EvaluateWithin = evaluate
	EvaluateWork   = evaluateWork
)
