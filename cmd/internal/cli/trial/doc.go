// Package trial has the commands that need no installation: demo, self-test and version.
package trial
