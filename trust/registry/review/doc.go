// Package review describes for people what a new trust list changes, and what in it looks wrong.
//
// A list can have thousands of anchors, and one wrong anchor lets somebody issue credentials in an
// authority's name. Nobody would find it in the JSON. So the package compares two lists and points
// out the risky changes. A province's signers read the result before they sign, and the coordinator
// afterwards.
//
// It takes parsed lists, verifies no signature, and decides no verdict. Its texts quote names that
// the list's author chose, which prove nothing.
package review
