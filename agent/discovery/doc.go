// Package discovery lets the nodes of a cluster find each other.
//
// A booting node knows no peers. It starts from seeds: the masters that announced their addresses in a record in the store. A seed is
// only a hint. The node must connect to learn whether the master still exists, and check its certificate to confirm that it is a master.
//
// To add another source of masters (the peers of the last boot, tags, the configuration), write a function that returns []Seed, like Seeds.
//
// Its parts:
//   - finder is the service, which runs the others
//   - gossip keeps the membership
//   - grant has the masters' signed statements
//   - route53 maintains the zone
//   - apiproxy leads a node's clients to a healthy master
package discovery
