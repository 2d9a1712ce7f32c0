// Package keys groups the places where private keys live: encrypted files, key directories and the key holder.
package keys
