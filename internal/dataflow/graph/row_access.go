package graph

// RowAccess holds the functions with which savepoints read, convert and move the rows of a store.
type RowAccess struct{}
