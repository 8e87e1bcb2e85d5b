// Package desk tests the rule that a node does what `rekindle check` calls ok. It goes through the schema and the roles, so it covers a new
// field or flag without a change.
package desk
