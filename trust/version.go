package trust

// CheckVersion compares the version of some data with the only version that this program reads.
// kind names the data, such as "trust list". A higher version, or the version of 1.0.0-rc.1, gets
// an UnsupportedVersion refusal that states both versions and the remedy. A version that never
// existed gets a Malformed refusal.
//
// A reader checks the version before the rest, because a later version may have other members. No
// signature has been verified by then, so the refusal does not prove that a later version exists.
func CheckVersion[N ~int | ~uint8 | ~uint32 | ~uint64](kind string, version, supportedVersion N) error {
	switch {
	case version > supportedVersion:
		return Refuse(
			UnsupportedVersion,
			"%s: format version is %d, but this program reads only version %d; install a newer release",
			kind, version, supportedVersion,
		)
	case version == 1 && supportedVersion > 1:
		// The only formats that have moved past version 1 are those that could import statuses from
		// 1.0.0-rc.1. Such statuses may be revocations under local names, which no verdict looks
		// up.
		return Refuse(
			UnsupportedVersion,
			"%s: format version %d is from 1.0.0-rc.1, but this program reads only version %d and would miss revocations in the data; keep the data for that release, or set up the federation again in empty directories and have the authorities resend their statuses",
			kind,
			version,
			supportedVersion,
		)
	case version < supportedVersion:
		return Refuse(Malformed, "%s: invalid format version %d, expected %d", kind, version, supportedVersion)
	}

	return nil
}

// IsUnsupportedVersion reports whether err is an UnsupportedVersion refusal. A reader that reports
// all other errors as corruption must pass this error on.
func IsUnsupportedVersion(err error) bool {
	r, ok := AsRefusal(err)
	return ok && r.Code == UnsupportedVersion
}
