// Package base groups the small utilities that any other part of a node may import: atomic replacement
// of files, reloading of changed files, expiry warnings, translation, suppression of repeated log
// messages, the build's version, systemd notification, and the readers of users' files and CSV tables.
// The package itself has no code.
package base
