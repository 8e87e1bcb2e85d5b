// Package witness uses a cluster as its users do, and records what happens to them.
//
// A witness knows only what a user knows. It has client-go's defaults: no time-out, no retry of its own, and one connection that it keeps.
//
//   - Writers read one ConfigMap and replace it by compare-and-swap. porcupine checks their history.
//   - Writers with HTTP/1.1 patch a ConfigMap each.
//   - A watch of the first ConfigMap must get every version.
//   - A controller holds a Lease.
//   - A Check repeats any other use, such as a request to a Service or a new pod.
//
// A Testimony is plain data, and its methods judge it. To add a witness, write a function that returns a Check.
package witness
