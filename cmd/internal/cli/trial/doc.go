// Package trial implements the commands that need neither keys nor a running node, so that a
// newcomer or an installer can run them first: demo, self-test and version.
package trial
