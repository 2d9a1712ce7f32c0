// Package review tells people what a trust list changes, and what in it looks wrong. A province's signers read it before they sign, and
// the coordinator afterwards (docs/coordinate/changes.md).
//
// It takes parsed lists, verifies no signature, and decides no verdict. Its texts quote names that the list's author chose.
package review
