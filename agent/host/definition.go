package host

// Definition is what systemd starts a unit with.
type Definition struct {
	// Files has the text of the unit's file, its drop-ins and its files of variables, by path. "" has the variables of all units.
	Files map[string]string
	// Outdated is set if systemd has not read the unit's files since they changed.
	Outdated bool
}
