package trust

// CheckVersion compares the version of some data with the only one that this program reads. what
// names the data, such as "trust list". Refusals: UnsupportedVersion, with both versions and the
// remedy, for a higher version and for that of 1.0.0-rc.1; Malformed for one that never existed.
//
// A reader checks the version before the rest, because a later version may have other members. No
// signature has been verified by then, so the refusal does not prove that a later version exists.
func CheckVersion[N ~int | ~uint8 | ~uint32 | ~uint64](what string, version, supported N) error {
	switch {
	case version > supported:
		return Refuse(
			UnsupportedVersion,
			"%s: format version %d, but this program reads only version %d; install a newer release",
			what, version, supported,
		)
	case version == 1 && supported > 1:
		// Only formats that could bring in statuses of that release have left version 1. Those may
		// be revocations under local names, which no verdict looks up.
		return Refuse(
			UnsupportedVersion,
			"%s: format version %d of 1.0.0-rc.1, but this program reads only version %d, and would miss revocations in it; keep it for that release, or found the federation anew in empty directories and have the authorities send their statuses again",
			what,
			version,
			supported,
		)
	case version < supported:
		return Refuse(Malformed, "%s: format version %d, want %d", what, version, supported)
	}

	return nil
}

// IsUnsupportedVersion reports whether err is that refusal. A reader that calls all other
// faults damage must pass this one on.
func IsUnsupportedVersion(err error) bool {
	r, ok := AsRefusal(err)
	return ok && r.Code == UnsupportedVersion
}
