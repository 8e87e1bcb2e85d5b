// Package nft builds the agent's nftables rules, and compares them with the kernel's. A Hold delays the clients of a port.
package nft
