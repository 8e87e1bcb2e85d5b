// Package ownunit tries a publication that changes how the agent itself starts: its unit, its drop-ins, its variables, or the settings
// of its image. The agent reads these files before it can read a publication, so a mistake in them would also keep the correction away.
//
// The agent saves the files before the apply, and has systemd restart it afterwards. The trial then has one of three phases:
//
//	trying    the new agent has not read the store yet; the publication's trial cannot pass
//	passed    it has; the saved files stay for a later way back
//	reverted  the apply has failed, or rekindle-revert.service has put the saved files back; the turn fails
//
// rekindle-revert.service needs no agent, and the agent restarts only once that unit is ready. The record is durable, so a
// reboot starts that unit again.
package ownunit
