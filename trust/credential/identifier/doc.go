// Package identifier parses the numbers by which licences, organizations and people are named: the
// licence identifier of GB/T 36904 (电子证照标识), the unified social credit code of GB 32100
// (统一社会信用代码) and the citizen's identity number. It also has the province table of GB/T
// 2260, without lower-level regions.
//
// The parsers accept one spelling, upper-case ASCII without spaces. Real identifiers often deviate
// from their standard, so each deviation has its own Defect code. Errors never repeat the input,
// which may identify a person.
//
// Parsing authenticates nothing. A check character only catches typing errors, and a province
// derived from a code is only a hint for a lookup.
package identifier
