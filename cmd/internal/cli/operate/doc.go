// Package operate implements the commands that act on a province's nodes rather than on its key
// directory: node, status, doctor, cluster and backup. Most call a running node's HTTP API. Those
// that repair a node, such as a restore, work on its data directory while it is stopped.
package operate
