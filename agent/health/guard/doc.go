// Package guard powers off an only master that no longer boots. No other master can judge that machine, and its agent does not start.
//
//	consent ──boot──> trial ──the agent or etcd has lived for a minute, or a shutdown──> nothing
//	                    └─────the next boot, or no sign of life in time──> the machine powers off, and its group replaces it
//
// The agent renews a consent on the disk for as long as a successor could restore the data. rekindle-guard.service runs before the network
// comes up, so it runs on every machine that can pass EC2's status check. The service turns the consent into a trial, and arms the
// watchdog. If a boot finds a trial, the previous boot has hung.
//
// A consent is void if etcd has written more than a minute after the last write that the store is known to have. So an agent that is
// stopped, crashes or is cut off need not withdraw the consent. Any error ends the trial, and the machine keeps running.
package guard
