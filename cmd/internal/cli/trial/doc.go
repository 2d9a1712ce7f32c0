// Package trial implements the commands that need neither existing keys nor a running node, so that a
// newcomer or an installer can run them first: demo, pilot, self-test and version.
package trial
