// Package network connects a node and its pods. It has no code of its own:
//   - podnet writes the CNI configuration and the firewall
//   - overlay carries the pods' traffic that the VPC does not route
//   - addresses acquires an elastic IP address and a network interface
package network
