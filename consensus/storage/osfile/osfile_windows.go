package osfile

import (
	"fmt"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Create creates a private file and opens it for reading and writing. It fails if the file exists.
func Create(path string) (*os.File, error) {
	name, attributes, err := privateCreateArgs(path, "")
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}

	handle, err := windows.CreateFile(
		name,
		windows.GENERIC_READ|windows.GENERIC_WRITE,
		windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE,
		attributes,
		windows.CREATE_NEW,
		windows.FILE_ATTRIBUTE_NORMAL|windows.FILE_FLAG_OPEN_REPARSE_POINT,
		0,
	)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}

	return os.NewFile(uintptr(handle), path), nil
}

func mkdir(path string) error {
	name, attributes, err := privateCreateArgs(path, "OICI") // its contents inherit the access control list
	if err != nil {
		return &os.PathError{Op: "mkdir", Path: path, Err: err}
	}

	if err := windows.CreateDirectory(name, attributes); err != nil {
		return &os.PathError{Op: "mkdir", Path: path, Err: err}
	}

	return nil
}

// privateCreateArgs returns the arguments for creating path so that only the current user, the
// system and the administrators have access. No access is inherited.
func privateCreateArgs(path, inheritance string) (*uint16, *windows.SecurityAttributes, error) {
	user, err := currentUser()
	if err != nil {
		return nil, nil, err
	}

	sddl := "D:P"
	for _, sid := range []string{user.String(), "SY", "BA"} {
		sddl += "(A;" + inheritance + ";FA;;;" + sid + ")"
	}

	descriptor, err := windows.SecurityDescriptorFromString(sddl)
	if err != nil {
		return nil, nil, err
	}

	attributes := &windows.SecurityAttributes{SecurityDescriptor: descriptor}
	attributes.Length = uint32(unsafe.Sizeof(*attributes))
	name, err := windows.UTF16PtrFromString(path)
	return name, attributes, err
}

func currentUser() (*windows.SID, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, err
	}

	return user.User.Sid, nil
}

// SyncDir makes the entries of a directory durable. Windows flushes only a handle with write
// access.
func SyncDir(dir string) error {
	d, err := os.OpenFile(dir, os.O_WRONLY|windows.O_FILE_FLAG_BACKUP_SEMANTICS, 0o600)
	if err != nil {
		return err
	}
	defer d.Close()

	return d.Sync()
}

// CheckACL returns ErrNotPrivate unless the open file or directory is private. A file system
// without access control lists, such as FAT, has no private files.
func CheckACL(f *os.File) error {
	descriptor, err := windows.GetSecurityInfo(
		windows.Handle(f.Fd()),
		windows.SE_FILE_OBJECT,
		windows.DACL_SECURITY_INFORMATION,
	)
	if err != nil {
		return err
	}

	user, err := currentUser()
	if err != nil {
		return err
	}

	if isPrivate(descriptor, user) {
		return nil
	}

	grant := "*" + user.String() + ":F"
	if info, err := f.Stat(); err == nil && info.IsDir() {
		grant = "*" + user.String() + ":(OI)(CI)F"
	}

	return fmt.Errorf(`%w; on an NTFS disk, run icacls "%s" /reset, then icacls "%s" /inheritance:r /grant:r "%s"`,
		ErrNotPrivate, f.Name(), f.Name(), grant)
}

// isPrivate reports whether descriptor keeps other users out. It treats anything that it does not
// understand as access by others.
func isPrivate(descriptor *windows.SECURITY_DESCRIPTOR, user *windows.SID) bool {
	if descriptor == nil {
		return false
	}

	acl, _, err := descriptor.DACL()
	if err != nil || acl == nil { // without a list, everyone has access
		return false
	}

	trustedSIDs := []windows.WELL_KNOWN_SID_TYPE{
		windows.WinLocalSystemSid,
		windows.WinBuiltinAdministratorsSid,
		windows.WinCreatorOwnerSid,
		windows.WinCreatorOwnerRightsSid,
	}
	for i := range uint32(acl.AceCount) {
		var entry *windows.ACCESS_ALLOWED_ACE
		if windows.GetAce(acl, i, &entry) != nil {
			return false
		}

		switch entry.Header.AceType {
		case windows.ACCESS_DENIED_ACE_TYPE:
		case windows.ACCESS_ALLOWED_ACE_TYPE:
			sid := (*windows.SID)(unsafe.Pointer(&entry.SidStart))
			if !sid.Equals(user) && !slices.ContainsFunc(trustedSIDs, sid.IsWellKnown) {
				return false
			}
		default:
			return false
		}
	}

	return true
}
