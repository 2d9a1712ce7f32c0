// Command hutong (互通) verifies electronic credentials across provinces and runs a province's nodes. See `hutong help`,
// docs/quickstart.md and docs/reference/cli.md.
//
// A command's function and file are named after its path: `hutong province anchor add` is provinceAnchorAdd in province_anchor.go. The
// file of each group, such as province.go, lists its commands. All commands build on command.go, flags.go, input.go, output.go and
// exit.go. signing.go has the sign, publish and discard steps that the lists share.
package main

import "os"

func main() { os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }
