// Package guard ends an only master that no longer boots. No other master can judge that machine, and its agent never gets to act.
//
//	consent ──boot──> trial ──the agent or etcd has lived for a minute, or a shutdown──> nothing
//	                    └─────the next boot, or no sign of life in time──> the machine powers off, and its group replaces it
//
// The agent renews a consent on the disk for as long as a successor could restore the data. rekindle-guard.service
// runs before the network comes up, so on every machine that can pass EC2's status check. It turns the consent into a trial, and arms
// the watchdog. A boot that finds a trial follows one that hung.
//
// A consent is void if etcd has written more than a minute after the last write that the store is known to have. So an agent that is
// stopped, crashes or is cut off need not withdraw it. Every doubt ends the trial, and keeps the machine.
package guard
