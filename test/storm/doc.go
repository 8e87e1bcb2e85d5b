// Package storm subjects a cluster to a seeded schedule of overlapping events, and checks the promises beside the witnesses.
//
// A schedule is a list of fronts. A front has a few events: faults of the world, and work of the operator. After each front the cluster
// must become whole by itself. The storm finds a broken promise if
//
//   - the cluster is not whole ten minutes after a front, or needs a person;
//   - a service is interrupted again and again;
//   - the writers' history is not linearizable, a watch misses a write, or a restore loses more than one of the events explains;
//   - a witness notices a front that has only planned work;
//   - the status says HEALTHY when a witness has suffered for two minutes, or does not name the master that is out;
//   - a bad publication becomes stable, or a good one does not stay so;
//   - an agent's memory or disk grows beyond a bound, or retention does not keep up.
//
// The seed fixes the world's traits, the events and their order. The cluster's own timing is not seeded, so a replay may need several runs.
//
// To add an event, write its function and list it in kinds.go.
package storm
