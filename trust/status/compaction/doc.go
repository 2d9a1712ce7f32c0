// Package compaction shortens a province's status log (docs/formats/compaction.md). It defines the signed statement that starts a new
// generation, the rule for dropping batches, and a planner that drops as much as the rule allows.
//
// If Check accepts a compaction, every subject that still matters keeps its status at every time from historyFrom on. The kept batches
// have the same bytes and order and count as before. Each authority keeps its last batch number.
//
// The package stores nothing and does not decide when to compact.
package compaction
