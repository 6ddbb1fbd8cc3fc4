package graph

// DeclareGuard declares that a processor only forwards or drops each record, has no timers or TTLs, never reads the watermark, and forwards
// a key's last accepted record again if that is repeated. Like LatestVersion, it then neither holds back the watermark of a lookup nor
// hides a table from redrives and backfills. Missing a record must never make it drop another, because it can be added to a deployed table
// in a rolling upgrade. The processor must have been added.
func (g *Graph) DeclareGuard(name string) { g.names[name].Guards = true }

// DeclareUpserts declares that the operators which add creates turn a topic into the upserts of a table, and that the last record of each
// Kafka key gives the same rows as all of them. A backfill may then read a compacted topic through them, although they change keys.
func (g *Graph) DeclareUpserts(add func()) {
	first := len(g.Nodes)
	add()
	for _, n := range g.Nodes[first:] {
		n.upserts = true
	}
}

// KeepGeneratedNames numbers the operators that follow as if so many earlier ones did not exist. It is for operators that a version of Weir
// inserts into deployed topologies, whose metrics have the generated names as labels.
func (g *Graph) KeepGeneratedNames(inserted int) { g.redeclared += inserted }

// KeepUnchanged makes the stream.Changes that was added last emit the updates that leave a value as it was, too.
func (g *Graph) KeepUnchanged() { g.Nodes[len(g.Nodes)-1].AllUpdates = true }

// A RowCheck gives the records that contradict the declared key of a table to the table's error policy.
type RowCheck struct {
	NoKey   error // of a record that has a value but no key
	Replace any   // a func(stored, next V) error, which is called before a record replaces the row of its key
}

// CheckRows sets the RowCheck of a ToTable.
func (g *Graph) CheckRows(name string, check *RowCheck) {
	g.declareAfterCheck(name, func(table *Node) { table.RowCheck = check })
}

// IsOptional reports whether a store stays correct if some instances run its tasks without it; see Graph.DeclareGuard. n may be nil.
func (n *Node) IsOptional() bool { return n != nil && n.Guards }
