package trust

// CheckVersion compares the version of some data with the only one that this program reads. what
// names the data, such as "trust list". Refusals: UnsupportedVersion for a higher version, with
// both versions and the remedy; Malformed for a lower one, which never existed.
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
	case version < supported:
		return Refuse(Malformed, "%s: format version %d, want %d", what, version, supported)
	}

	return nil
}

// IsNewer reports whether err is an UnsupportedVersion refusal. A reader that calls all other
// faults damage must pass this one on.
func IsNewer(err error) bool {
	r, ok := AsRefusal(err)
	return ok && r.Code == UnsupportedVersion
}
