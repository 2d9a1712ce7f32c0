// Package identifier parses the licence identifier of GB/T 36904 (电子证照标识) and the unified social credit code of GB 32100 (统一社会信用代码). It
// also has the province table of GB/T 2260, without lower-level regions.
//
// The parsers accept one spelling (upper-case ASCII without spaces), and each deviation has its own code. Errors never repeat
// the input, which may identify a person. A check character catches typing errors and proves nothing about the issuer. A province
// derived from a code is only a lookup hint.
package identifier
