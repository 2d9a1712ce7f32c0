// Package national implements the national list: the members of the federation, their keys, the national roots and the policy
// (docs/formats/national-list.md).
//
// Read enforces all rules about a single list, such as unique and proved keys, reachable thresholds and ordered histories. CheckPinned
// then authenticates a node's first list, and CheckFollows each later one (like root metadata in TUF 1.0, section 5.3).
//
// The package has no state and reads no clock. The caller must detect a fork (see Document.Contradicts).
package national
