// Package networks tests the real program on slow, lossy and broken networks, and on separate
// machines. Package netlab provides the networks. The tests are here because they use the operator's
// key directories, which nothing below node may import.
package networks
