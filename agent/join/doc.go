// Package join implements the protocol by which a node proves its instance identity to a master and gets its certificates.
//
// The proof is a presigned STS GetCallerIdentity, as in aws-iam-authenticator and kOps' AWS verifier, whose signed headers
// bind the request body, the cluster and a nonce chosen by the master. The master verifies the signature with the regional STS of
// its own partition. It then checks with EC2 that the instance is running, belongs to the cluster and owns the request's source
// address. No shared secret is needed.
//
//	node                                   master :3988 (TLS; its certificate is the cluster's, for ServerName(cluster))
//	GET  /v1/nonce                      -> Challenge
//	POST /v1/join  Body, Proof header   -> Certificates, or Refusal
//
// Its parts:
//   - signer runs the join server on a master
//   - certs gets this node's CAs and certificates
//   - podidentity gives pods IAM roles, through the same server
package join
