package tasks

const (
	consequenceNoVerdicts    = "This server cannot give reliable verdicts."
	consequenceNoChanges     = "Statuses cannot be changed, and the province's data soon becomes stale."
	consequenceNotAccepted   = "Other provinces cannot confirm this province's licences."
	consequenceIndeterminate = "The affected licences are indeterminate."
	consequenceTurnedAway    = "Their holders will be turned away, although the table says that the licences are valid."
	consequenceNonePasses    = "None of the authority's licences passes verification."
	consequenceNoCluster     = "Once the certificate expires, the nodes cannot connect to each other."
	consequenceNoClients     = "Once the certificate expires, connections to this server fail."
	consequenceRecordsLost   = "Usage records may be lost."
)

// consequences has Task.Consequence for each check whose symptom or remedy does not state it.
var consequences = map[string]string{
	"ready":      consequenceNoVerdicts,
	"caught-up":  consequenceNoVerdicts,
	"clock":      consequenceNoVerdicts,
	"agreement":  consequenceNoVerdicts,
	"federation": consequenceNoVerdicts,
	"membership": consequenceNoVerdicts,
	"disk":       consequenceNoVerdicts,
	"leader":     consequenceNoChanges,
	"recovery":   consequenceNoChanges,
	"member":     "If a majority of the nodes fails, statuses can no longer be changed.",

	"head":          consequenceNotAccepted,
	"head-refused":  consequenceNotAccepted,
	"heads-missing": consequenceNotAccepted,
	"diverged":      consequenceNotAccepted,
	"epoch":         consequenceNotAccepted,
	"equivocation":  consequenceIndeterminate,
	"freshness":     consequenceIndeterminate,
	"anchor":        consequenceIndeterminate,
	"former-peer":   "Whoever has a removed machine or its old key can still connect to other provinces as one of your nodes.",
	"shrunk":        "A withdrawn or compromised anchor may be trusted again.",
	"loss":          "Revoked licences may be judged valid.",
	"listing":       "From then on, a licence that is not listed is indeterminate.",
	"crl":           "Revoked seals may go unnoticed. Without a usable CRL, licences become indeterminate.",

	"national-list":       "Without a valid national list, no licence passes verification anywhere.",
	"trust-list":          "Without a valid trust list, none of this province's licences passes verification.",
	"cluster-certificate": consequenceNoCluster,
	"cluster-ca":          consequenceNoCluster,
	"api-certificate":     consequenceNoClients,
	"mirror-certificate":  consequenceNoClients,
	"tlcp-certificate":    consequenceNoClients,
	"login-certificate":   "Once the certificate expires, sign-ins and backups that use it fail.",
	"holidays":            "Once the calendar ends, objection deadlines count holidays as working days.",

	kindSeals:     "Licences sealed under a renewed certificate are turned away until it is listed.",
	kindSealMaker: "Every new seal depends on its maker, so licences of many authorities will be turned away.",
	kindCA:        "Licences that are sealed after the CA or root expires do not pass verification.",
	kindUnknown:   "This list may be incomplete.",
	kindInquiry:   "If these licences are genuine, their holders will go on being turned away.",
	kindRefusals:  "If these licences are genuine, their holders will go on being turned away.",

	kindTypes:  consequenceTurnedAway,
	kindRows:   consequenceTurnedAway,
	kindStrays: consequenceTurnedAway,

	kindRevoked:         "New licences under these anchors are turned away. Unless the end was orderly, so are earlier ones.",
	kindAnchorSuspended: "Licences that are issued during a suspension are indeterminate.",

	"backup":     "If the cluster loses its data, recent changes may be unrecoverable.",
	"disk-space": "The node stops when its disk is full.",
	"open-files": "At the limit, the node cannot accept connections.",
	"limit":      "At the limit, nothing more can be added.",
	"restart":    "The old settings stay in effect.",
	"mirror":     "Counters that use the mirror may get outdated verdicts, or none.",
	"store":      "Offices cannot check identities or fetch licences from this store.",
	"store-busy": "Some queries are refused, and the offices have to retry them.",

	"records-undelivered": consequenceRecordsLost,
	"records-room":        consequenceRecordsLost,
	"records-database":    consequenceRecordsLost,
}
