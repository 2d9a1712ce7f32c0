// Package security implements the commands for a security officer, who is responsible for keys and
// logs rather than for the service: keys (the key server), audit, assess and verify-release.
package security
