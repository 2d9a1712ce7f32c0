package trust

// CheckVersion compares the version of some data with the only version that this program reads.
// kind names the data, such as "trust list". A different version gets an UnsupportedVersion refusal
// that states both versions. Version 0 never existed, and gets a Malformed refusal.
//
// A reader checks the version before the rest, because a later version may have other members. No
// signature has been verified by then, so the refusal does not prove that a later version exists.
func CheckVersion[N ~int | ~uint8 | ~uint32 | ~uint64](kind string, version, supportedVersion N) error {
	switch {
	case version > supportedVersion:
		return Refuse(UnsupportedVersion,
			"%s: format version is %d, but this program reads only version %d; install a newer release",
			kind, version, supportedVersion)
	case version < 1:
		return Refuse(Malformed, "%s: invalid format version %d, expected %d", kind, version, supportedVersion)
	case version < supportedVersion:
		return Refuse(UnsupportedVersion,
			"%s: format version is %d, but this program reads only version %d; no release has written that version",
			kind, version, supportedVersion)
	}

	return nil
}

// IsUnsupportedVersion reports whether err is an UnsupportedVersion refusal. A reader that reports
// all other errors as corruption must pass this error on.
func IsUnsupportedVersion(err error) bool {
	r, ok := AsRefusal(err)
	return ok && r.Code == UnsupportedVersion
}
