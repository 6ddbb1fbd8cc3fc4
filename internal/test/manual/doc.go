// Package manual tests the Markdown documentation: links and anchors must resolve, pages named in Go source must exist,
// and every Go example must appear in compiled source.
package manual
