// Package security has the commands of a security officer: keys, storage, audit, assess and verify-release.
package security
