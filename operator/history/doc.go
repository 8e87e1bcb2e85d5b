// Package history answers what has happened in a cluster. It has no code of its own:
//   - objects decodes what etcd stores
//   - past finds objects at earlier times
//   - undelete brings them back
//   - audit reads the audit log
package history
