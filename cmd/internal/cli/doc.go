// Package cli has what the commands of hutong share: flags, input, output, exit codes, and the
// steps that sign a list.
//
// The commands are in its subdirectories, one for each role, and cmd/hutong lists them. A command's
// file is named after its path: `hutong verify receipt` is in verify/verify_receipt.go. The
// subpackages do not import each other.
//
// A command takes its nodes, CA and token from its flags, then the environment, then a profile: see
// Nodes and ReadToken.
//
// A function makes a Command, adds flags, and sets the action with Does or with one of the With…
// functions. The action prints its result with Emit. Its error decides the exit code: see ExitCode.
// Its examples are in cmd/hutong/examples.txt.
package cli
