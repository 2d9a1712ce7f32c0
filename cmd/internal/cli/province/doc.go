// Package province implements `hutong province`, the commands with which an operator sets up a
// province, edits its trust list and settings, and publishes them. This package prints, asks for
// confirmation and talks to nodes; admin/province changes the key directory.
package province
