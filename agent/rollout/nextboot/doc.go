/*
Package nextboot makes sure that the agent's next start can read the store, whatever files a publication has brought. Otherwise no
correction could arrive. The package has no list of the files that matter: it tries the start, and takes all added files back if that fails.

	apply ──> rehearse in a child process ──> restart the agent, if systemd starts it differently now ──> advance apply.LastLoad
	                      │                                     │
	                      └────────── go back to apply.LastLoad, and fail the apply or the boot

Some files take effect only when the machine boots. So a boot of the machine that cannot read the store goes back to apply.LastBoot, and
reboots.

Three callers share the work. [Rehearsal.Prove] follows an apply, and [Rehearsal.BeforeBoot] comes first in each run of the agent.
[Rehearsal.Watch] runs in rekindle-revert.service, for an agent that does not start at all.

An outage looks like a bad file, so one failure proves nothing. A publication is at fault if the store has answered before its files, and
not with them, twice. Going back empties the checkpoint, so it cannot repeat before an apply has changed the files again.
*/
package nextboot
