// Package registry defines View, an immutable snapshot of a cluster's provinces, their issuers, their log sizes and the age of that
// data.
//
// Package consensus builds a View after each applied command. Each verdict uses a single View. Nodes that applied the same commands
// have equal Views. Successive Views share unchanged Provinces. Everything reachable from a View is safe for concurrent reads, and a
// verdict's searches cost a few map lookups.
//
// The package stores nothing and relies on packages national, list and head to have verified the documents. Status events are too many
// for memory and are read through a StatusReader.
package registry
