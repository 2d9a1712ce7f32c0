// Package coordinator groups the features for the national coordinator: the state of all members, the changes of their trust lists,
// and the drafts of the national list. Every node serves them. None of them changes a verdict.
package coordinator
