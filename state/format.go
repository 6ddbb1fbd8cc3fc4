package state

// Format is the version that the inventory records for internal topics: the lowest format that a version of Weir must support to
// start on them. It grows when an earlier version would misread what this one writes. Lower formats are always read.
//
//	1: the rows of each kind of store, and the records of repartition topics
//	2: format 1 with extensions, listed in docs/state-format.md
//
// This version reads and writes format 2, but records 1. An extension is written only into the rows and records that need it, and
// a format 1 reader either ignores it or stops with an error. Applications that need no extension can therefore be rolled back.
//
// Offset metadata and control records say their version themselves, since instances
// of two versions exchange them.
const Format = 1
