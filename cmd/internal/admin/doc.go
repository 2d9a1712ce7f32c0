// Package admin groups the work that people do with keys that are not stored on any node. The
// coordinator, a province's operator and an issuing authority each own a key directory: a directory
// on their workstation with their private keys, the draft of their next signed document, and what
// they have signed so far. Keeping these keys off the nodes means that whoever breaks into a node
// cannot sign a list.
package admin
