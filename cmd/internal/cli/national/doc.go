// Package national implements `hutong national`, the commands with which the coordinator and the
// signers change the national list and watch the provinces. This package prints, asks for
// confirmation and talks to nodes; admin/coordinator and admin/signer change the key directories.
package national
