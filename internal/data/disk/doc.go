// Package disk hides how operating systems differ in temporary files and in the errors of a disk.
package disk
