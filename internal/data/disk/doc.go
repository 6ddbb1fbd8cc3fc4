// Package disk hides how operating systems differ in temporary files, in their limit of open files, and in the errors of a disk.
package disk
