// Package aside takes a master out of service for planned work, so that no client notices the work.
//
//  1. The master announces it. Proxies and names prefer other masters, and the agent's controllers release their Leases.
//  2. The agent parks the manifests of the API server, the controller manager and the scheduler, so the kubelet ends them.
//  3. The API server leaves the Service `kubernetes`, and fails /readyz for the load balancer. It serves for --shutdown-delay-duration.
//     Meanwhile the agent releases the other two's Leases.
//  4. The API server tells its clients to connect anew, finishes their requests, and ends their watches. HTTP/1.1 cannot tell an
//     idle client, so a request that crosses the end of its connection fails without effect.
//  5. If the work stops etcd, the member hands its leadership to one that stays.
//  6. After the work, the manifests return once etcd answers.
//
// So no API server accepts a request while planned work keeps its etcd from answering. Each step has a deadline, and a step that fails does
// not hold the work up. The parked manifests are the only state, and an agent that starts puts them back.
//
// Package aside does not decide when a master may go: callers hold the restart lock, or their instance is ending.
package aside
