// Package keys groups the places where private keys live: encrypted files, key directories and the key server.
package keys
