// Package cmd groups the programs. hutong contains the node and every command that a user types.
// hutong-sdf talks to a cryptographic device for the key server.
package cmd
