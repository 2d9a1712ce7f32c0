// Package netlab puts provinces into network namespaces of their own and joins them by a network in user space that can
// be slow, lossy, one-sided or cut, for a test of the federation with real processes and real TCP.
//
// It promises that nothing but the namespaces, devices and processes which it made is touched, and that they go with
// Close. Each namespace has one TUN device; its other end is held by this process, which carries the packets and so needs
// neither tc's netem, which many kernels lack, nor a firewall. It needs Linux, root, `ip` and /dev/net/tun, and is used
// by its own test alone.
package netlab
