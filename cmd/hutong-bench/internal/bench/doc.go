// Package bench implements the measurements of hutong-bench.
//
// A machine's speed drifts, so two figures taken one after the other cannot be compared. Workloads
// therefore alternate in short rounds on the same cores: a rate is the median over the rounds, and
// a ratio is the median of each round's ratio. A fast wrong answer must not count, so every result
// is checked, and each check is first shown to fail on bad input. The package reports figures and
// sets no thresholds. It removes its temporary directory.
package bench
