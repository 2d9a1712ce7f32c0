package identifier

// A Defect says how an identifier deviates from its standard. The set is closed.
type Defect string

// Defects for which an identifier is refused.
const (
	NotAnIdentifier     Defect = "not-an-identifier"     // not ten dot-separated parts, too long, or not text
	WrongRoot           Defect = "wrong-root"            // the root is not 1.2.156.3005.2
	MalformedType       Defect = "malformed-type"        // not 18 characters and 3 digits
	MalformedIssuer     Defect = "malformed-issuer"      // empty, too long, or has characters other than 0-9 A-Z
	MalformedSerial     Defect = "malformed-serial"      // empty, over 64 characters, or has any other than 0-9 A-Z
	SeparatorInSerial   Defect = "separator-in-serial"   // an underscore or hyphen, which some systems write
	MalformedVersion    Defect = "malformed-version"     // not three digits
	VersionZero         Defect = "version-000"           // versions start at 001
	WrongCheckCharacter Defect = "wrong-check-character" // does not match the rest
	MalformedCode       Defect = "malformed-code"        // wrong length or characters
	WrongDate           Defect = "wrong-date"            // not a calendar day
	UnknownProvince     Defect = "unknown-province"      // no province has these digits
)

// Defects that are reported but accepted, because authorities have issued such identifiers.
const (
	IssuerNotUSCC              Defect = "issuer-not-uscc"                 // such as a region code
	IssuerUSCCFails            Defect = "issuer-uscc-check-fails"         // 18 characters, but not a credit code
	TypeAuthorityUSCCFails     Defect = "type-authority-uscc-check-fails" // likewise, for the defining authority
	OrganizationCodeCheckFails Defect = "organization-code-check-fails"   // inside an otherwise valid credit code
)

// IsFatal reports whether an identifier with this defect is refused.
func (d Defect) IsFatal() bool {
	switch d {
	case IssuerNotUSCC, IssuerUSCCFails, TypeAuthorityUSCCFails, OrganizationCodeCheckFails:
		return false
	}

	return true
}

// A RefusedError is returned for a rejected identifier. It does not contain the identifier.
type RefusedError struct {
	Defect Defect // the first fatal defect, in the order of the identifier's parts
	Kind   string // the kind of identifier
}

// Error returns the kind of identifier and the defect.
func (e *RefusedError) Error() string { return "reading a " + e.Kind + ": " + string(e.Defect) }
