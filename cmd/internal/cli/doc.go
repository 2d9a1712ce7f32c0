// Package cli contains what the hutong commands share: flags, input, output, exit codes, and the
// steps that sign a list.
//
// The commands are in its subdirectories, one for each role, and cmd/hutong lists them. A command's
// file is named after its path: `hutong verify receipt` is in verify/verify_receipt.go. The
// subpackages do not import each other.
//
// A command takes its nodes, CA and token from its flags, then the environment, then a profile: see
// NodeAddresses and ReadToken.
//
// Each command has a constructor that creates a Command, adds flags, and sets the action with
// SetAction or with one of the With… functions. The action prints its result with Emit, and its
// error determines the exit code: see ExitCode. The examples for all commands are in
// cmd/hutong/examples.txt.
package cli
