package tasks

import (
	"cmp"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/trust"
)

const (
	commandPublish            = "hutong province publish"
	commandRotateCertificates = "hutong province key rotate certificates\nhutong node install BUNDLE"
)

// Remedies that `hutong doctor` also gives for what it finds in a node's files.
const (
	RemedyStartKeyServer = "Read `journalctl -u hutong-keys`, check the device, and run `systemctl restart hutong-keys`. Leave the node running."
	RemedyRenewLogins    = "Find the affected entries with `hutong province access list`. Enrol new certificates, then remove the old entries."
)

var adviceRotateCertificates = advice{
	WhoOperator,
	"Renew the certificates in the key directory, and install each bundle on its machine. If you supplied your own certificate, first replace it in nodes/NAME.",
}

// renewals says how each kind of deadline is met.
var renewals = map[expiry.Kind]struct {
	symptom string
	advice  advice
	command string
}{
	expiry.KindNationalList: {
		"the national list must be renewed",
		advice{WhoCoordinator, "Ask the coordinator to sign the next list, even if nothing has changed. In a pilot, run the command yourself in the key directory."},
		"hutong national sign",
	},
	expiry.KindTrustList: {
		"the trust list must be renewed",
		advice{WhoListSigners, "Publish from the key directory, even if nothing has changed."},
		commandPublish,
	},
	expiry.KindHead: {"the cluster is not signing new heads", adviceSignHeads, ""},
	expiry.KindClusterCertificate: {
		"the node's cluster certificate must be renewed", adviceRotateCertificates, commandRotateCertificates,
	},
	expiry.KindAPICertificate: {
		"the HTTPS certificate must be renewed", adviceRotateCertificates, commandRotateCertificates,
	},
	expiry.KindTLCPCertificate: {"", adviceRotateCertificates, commandRotateCertificates}, // a node has several
	expiry.KindClusterCA: {
		"the cluster's CA must be replaced",
		advice{WhoOperator, "Replace the cluster's CA as docs/reference/nodes.md describes."},
		"",
	},
	expiry.KindLoginCertificate: {"a sign-in certificate must be renewed", advice{WhoOperator, RemedyRenewLogins}, ""},
	expiry.KindHolidays: {
		"the holiday calendar must be extended",
		advice{
			WhoOperator,
			"Copy the State Council's notice into objections.holidays and objections.workdays in settings.yaml, and run `hutong province publish`.",
		},
		"",
	},
}

// RenewalLevel returns how urgently a list or certificate with this lifetime must be replaced. It
// returns api.LevelOK if the renewal is not due.
func RenewalLevel(issuedAt, expiresAt, now trust.Time) api.Level {
	deadline := expiry.Deadline{NotBefore: issuedAt, ExpiresAt: expiresAt}
	if !deadline.NeedsRenewal(now) {
		return api.LevelOK
	}

	return expiry.Level(expiresAt, now)
}

// ForDeadline returns the task for a deadline, or nothing if the deadline is not due.
func ForDeadline(deadline api.DeadlineState, now trust.Time) []Task {
	kind := expiry.Kind(deadline.What)
	if !deadline.Due || kind == expiry.KindAnchor { // checkExpiring covers all anchors, not only the first
		return nil
	}

	renewal := renewals[kind]
	level := levelOf(expiry.Level(deadline.Until, now))
	if kind == expiry.KindHolidays { // it affects no verdict
		level = LevelWarning
	}

	symptom := renewal.symptom
	if symptom == "" || deadline.Until <= now {
		symptom = deadline.Detail
	}

	var r report
	task := r.addTask(level, deadline.What, symptom, cmp.Or(renewal.advice, adviceReadLog))
	task.Until = deadline.Until
	task.Command = renewal.command
	return r.tasks
}
