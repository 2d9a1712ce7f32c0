// Package rollout puts a province's draft into force: it decides which documents must be signed,
// sends them to the nodes or writes them to a file, and reports what each node has.
//
// It refuses to publish from an outdated copy of the key directory, or to a cluster that has lost its
// data. It never restarts a node. It prints nothing itself, and leaves all questions to a Signer.
package rollout
