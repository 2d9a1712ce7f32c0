// Package bench implements the measurements of hutong-bench.
//
// A machine's speed drifts, so workloads that are compared run on the same cores in short alternating turns. A rate is the median over
// the turns, and a ratio is the median of the per-round ratios. Every result is checked, and the checks are first shown to fail on bad
// input. The package reports figures and sets no thresholds. Every measurement removes its temporary directory before it returns.
package bench
