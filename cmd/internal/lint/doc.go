// Package lint has the tests of the repository as a whole: the direction of imports, what may run in the state machine, links
// in the pages, and their translations. They run in the repository's root.
package lint
