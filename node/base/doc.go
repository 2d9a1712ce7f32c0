// Package base groups what every part of a node may use: atomic files, reloading, expiry warnings, translations, log limits and systemd.
package base
