package osfile

import (
	"testing"

	"golang.org/x/sys/windows"
)

// A file is private if its access list allows (A) only the user, the system (SY) and administrators
// (BA). Denials (D) are harmless, and a file without an access list is open to all.
func TestIsPrivate(t *testing.T) {
	const me = "S-1-5-21-1-2-3-1001"
	user, err := windows.StringToSid(me)
	if err != nil {
		t.Fatal(err)
	}

	for sddl, want := range map[string]bool{
		"D:P(A;;FA;;;" + me + ")(A;;FA;;;SY)(A;;FA;;;BA)": true,
		"D:(D;;FA;;;WD)":                  true,
		"D:(A;;FR;;;BU)":                  false,
		"D:(A;;FR;;;S-1-5-21-1-2-3-1002)": false,
		"D:(A;OICIIO;FR;;;AU)":            false,
		"D:NO_ACCESS_CONTROL":             false,
		"O:SY":                            false,
	} {
		descriptor, err := windows.SecurityDescriptorFromString(sddl)
		if err != nil {
			t.Fatal(err)
		}

		if got := isPrivate(descriptor, user); got != want {
			t.Errorf("isPrivate(%s) = %v, want %v", sddl, got, want)
		}
	}
}
