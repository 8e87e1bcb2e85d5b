/*
Package machine brings a node to its plan: at a boot, at a resync, in a turn and on the way back. Package load makes the plans.

  - [Machine] is what a roll-out drives. It previews a publication, switches to it or back, and checks the node's components.
  - [Applier] applies one plan, from the volumes to the confirmation of etcd. [ApplyLock] lets one apply run at a time.
  - [Services] gives the agent's services the settings of a node, and restarts the services whose settings differ.
  - [Rehearser] tries the agent's next start with the files of an apply.
  - [ControlPlane] lets a master step aside.

All of these types lead to a node.Node, so none of them may be converted to an interface (docs/decisions/005).
*/
package machine
