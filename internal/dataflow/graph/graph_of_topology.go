package graph

// Of returns the graph of a *stream.Topology, so that Weir's own modules can make declarations that the DSL does not export. Package
// stream sets it.
var Of func(topology any) *Graph
