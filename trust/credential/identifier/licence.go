package identifier

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// RootOID is the object identifier under which GB/T 36904 puts all licence identifiers.
const RootOID = "1.2.156.3005.2"

const (
	maxLicenceLength = 256 // bytes of a whole identifier; the longest standard one has 129
	maxIssuerLength  = 32  // characters of a non-standard issuer code
	maxSerialLength  = 64
	typeCodeLength   = usccLength + 3
)

// A Licence is a parsed licence identifier. The zero value means none. The serial may identify a
// person, so String omits it. Text returns the full identifier.
type Licence struct {
	Type           string // 证照类型代码: the defining authority's credit code and three digits
	Issuer         string // 证照颁发机构代码: a credit code, or what the issuer wrote in its place
	Serial         string // 流水号, 1 to 64 characters
	Version        int    // 版本号, 1 to 999; a higher version supersedes a lower one of the same type, issuer and serial
	CheckCharacter byte   // 校验位
}

// separatorRemover removes the separators that the check character ignores.
var separatorRemover = strings.NewReplacer("_", "", "-", "")

// ParseLicence parses an identifier and returns all its defects. It requires the standard's form,
// root and check character. It accepts and reports an issuer that is not a credit code, because
// such identifiers are in use. On a fatal defect it returns a zero Licence and a *RefusedError.
func ParseLicence(s string) (Licence, []Defect, error) {
	const identifierKind = "licence identifier"
	parts := strings.Split(s, ".")
	if len(s) > maxLicenceLength || len(parts) != 10 {
		return Licence{}, []Defect{NotAnIdentifier}, &RefusedError{NotAnIdentifier, identifierKind}
	}

	typeCode := parts[5]
	issuer := parts[6]
	serial := parts[7]
	version := parts[8]
	checkChar := parts[9]
	var defects []Defect
	addDefectIf := func(hasDefect bool, d Defect) {
		if hasDefect {
			defects = append(defects, d)
		}
	}

	addDefectIf(!strings.HasPrefix(s, RootOID+"."), WrongRoot)
	addDefectIf(
		len(typeCode) != typeCodeLength || !isBase36(typeCode) || !isDigits(typeCode[usccLength:]),
		MalformedType,
	)
	addDefectIf(len(typeCode) == typeCodeLength && !isFullyValidUSCC(typeCode[:usccLength]), TypeAuthorityUSCCFails)
	switch {
	case len(issuer) > maxIssuerLength || !isBase36(issuer):
		addDefectIf(true, MalformedIssuer)
	case len(issuer) != usccLength:
		addDefectIf(true, IssuerNotUSCC)
	default:
		addDefectIf(!isFullyValidUSCC(issuer), IssuerUSCCFails)
	}

	// Separators are rejected: two spellings of one licence would be two subjects in a status log.
	bareSerial := separatorRemover.Replace(serial)
	switch {
	case len(serial) > maxSerialLength || !isBase36(bareSerial):
		addDefectIf(true, MalformedSerial)
	case bareSerial != serial:
		addDefectIf(true, SeparatorInSerial)
	}

	addDefectIf(len(version) != 3 || !isDigits(version), MalformedVersion)
	addDefectIf(version == "000", VersionZero)
	wantCheckChar, ok := CheckCharacter(typeCode + issuer + bareSerial + version)
	addDefectIf(!ok || checkChar != string(wantCheckChar), WrongCheckCharacter)

	if i := slices.IndexFunc(defects, Defect.IsFatal); i >= 0 {
		return Licence{}, defects, &RefusedError{defects[i], identifierKind}
	}

	versionNumber := int(version[0]-'0')*100 + int(version[1]-'0')*10 + int(version[2]-'0')
	return Licence{
		Type:           typeCode,
		Issuer:         issuer,
		Serial:         serial,
		Version:        versionNumber,
		CheckCharacter: wantCheckChar,
	}, defects, nil
}

// NewLicence builds an identifier and computes its check character. It rejects the same identifiers
// as ParseLicence.
func NewLicence(typeCode, issuer, serial string, version int) (Licence, error) {
	checkChar, _ := CheckCharacter(fmt.Sprintf("%s%s%s%03d", typeCode, issuer, serial, version))
	l, _, err := ParseLicence(Licence{typeCode, issuer, serial, version, checkChar}.Text())
	if err != nil {
		return Licence{}, fmt.Errorf("making a licence identifier: %w", err)
	}

	return l, nil
}

// Text returns the identifier.
func (l Licence) Text() string {
	return fmt.Sprintf("%s.%s.%s.%s.%03d.%s",
		RootOID, l.Type, l.Issuer, l.Serial, l.Version, string(rune(l.CheckCharacter)))
}

// IsStandard reports whether every part of l has the standard's form, including an 18-character
// issuer.
func (l Licence) IsStandard() bool {
	return len(l.Type) == typeCodeLength && len(l.Issuer) == usccLength
}

// String returns the identifier without its serial and check character, for logs and messages.
func (l Licence) String() string {
	return fmt.Sprintf("%s.%s.%s.….%03d", RootOID, l.Type, l.Issuer, l.Version)
}

// GoString returns what String returns.
func (l Licence) GoString() string { return l.String() }

// LogValue returns what String returns.
func (l Licence) LogValue() slog.Value { return slog.StringValue(l.String()) }
