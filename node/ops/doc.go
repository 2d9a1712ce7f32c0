// Package ops groups what an operator needs to run a node: the audit log, the doctor, warnings, backups, systemd and translations.
package ops
