// Package undelete brings deleted objects back through the API, as they were just before their deletion began.
//
//	LastDeletion -> Gather -> Observe -> Make -> Apply
//
// Make is a pure function of what the store and the API have said. These rules hold:
//
//   - Objects are only created. Two others are changed: a retained volume forgets its deleted claim's UID, and the new namespace's
//     default ServiceAccount gets the settings that it lacks.
//   - Data comes before what uses it. Otherwise a controller would make an empty claim, or a new password. Only the pods of a webhook
//     that refuses the data come earlier.
//   - An object is left to its controller only if that controller has made it.
//   - An object is created without its owners, whose old UIDs would have it collected as garbage. It carries Label until it has them
//     again, and then OwnerlessLabel while the cluster lacks one of them. That is all the state there is, so a second run goes on
//     where the first has stopped.
//   - What does not return is reported: an object, a field or an owner.
package undelete

// Label marks an object that is created and not finished yet. Its value is the UID of the deleted object. An annotation would be
// copied to a Deployment's ReplicaSets.
const Label = "rekindle/undeleting"

// OwnerlessLabel replaces Label on an object that is finished except for an owner. It has the same value.
const OwnerlessLabel = "rekindle/lacks-owner"

// The types that need special care.
const (
	claims   = "persistentvolumeclaims"
	volumes  = "persistentvolumes"
	accounts = "serviceaccounts"
	services = "services"
	jobs     = "jobs"
	pods     = "pods"
)
