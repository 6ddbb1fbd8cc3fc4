// Package manual tests the Markdown documentation: links and anchors must resolve, pages named in Go source must exist,
// every Go example must appear in compiled source, the README and the tutorial must work as written, and every
// operator must have an example and a row in the table of operators.
package manual
