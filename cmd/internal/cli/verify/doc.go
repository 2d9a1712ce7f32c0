// Package verify has the commands of a verifier: verify, ask, feed and login.
package verify
