// Package verify has the commands of a verifier: verify, ask and login.
package verify
