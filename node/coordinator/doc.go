// Package coordinator groups the features for the national coordinator, the body that admits
// provinces to the federation and maintains the signed national list of them. The features show the
// state of all members (overview), the changes of their trust lists (changes) and the credential
// types (catalogue), and collect signatures for the next national list (drafts).
//
// The coordinator needs no server of its own: every node serves these features from the signed data
// that it already has. None of them changes a verdict.
package coordinator
