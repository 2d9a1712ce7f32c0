// Package tools groups the programs that run beside a node and not inside it: the connector, which
// copies an authority's statuses from its database into the status log; the planner of spreadsheet
// imports; the key server; a small licence store and an adapter for an existing one; and the doctor,
// which diagnoses a node. The package itself has no code.
package tools
