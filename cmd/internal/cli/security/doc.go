// Package security has the commands of a security officer, who answers for keys and logs rather
// than for the service: keys (the key server), audit, assess and verify-release.
package security
