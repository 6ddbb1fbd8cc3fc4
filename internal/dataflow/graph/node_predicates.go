package graph

// These methods name the combinations of Properties that several decisions share.

// IsProcessor reports whether n runs a user's Processor, with or without state.
func (n *Node) IsProcessor() bool { return n.Op.declared.State == UserState && !n.IsSharedStore() }

// IsSharedStore reports whether n is a store that processors share. It has no parents.
func (n *Node) IsSharedStore() bool { return n.Kind == Stateful && n.Properties().Input == NoInput }

// ServesEdits reports whether n is the source or the sink of an editable table.
func (n *Node) ServesEdits() bool { return n.Properties().Input == TableEdits }

// MakesCalls reports whether n holds records while it calls other systems.
func (n *Node) MakesCalls() bool { return n.Properties().Calls != NoCalls }

// Buffers reports whether n may delay records in memory, at most until the next commit.
func (n *Node) Buffers() bool { return n.Properties().Calls == AsyncCalls }

// LooksUp reports whether n reads the current rows of upstream tables, instead of storing what it joins.
func (n *Node) LooksUp() bool {
	switch p := n.Properties(); p.Input {
	case Lookup, BothTables, LeftTable, AnyTable:
		return p.State == NoState
	}
	return false
}

// merges reports whether n forwards the records of several streams.
func (n *Node) merges() bool {
	p := n.Properties()
	return p.Input == Streams && p.State == NoState
}

func (n *Node) isStreamJoin() bool {
	p := n.Properties()
	return p.Input == Streams && p.State == Buffer
}

func (n *Node) isGuard() bool     { return n.Properties().State == Guard }
func (n *Node) isVersioned() bool { return n.Properties().State == Versions }
func (n *Node) keepsLatest() bool { return n.Properties().State == LatestRows }

// materializesInput reports whether the rows of n are the records of its input.
func (n *Node) materializesInput() bool { return n.keepsLatest() || n.isVersioned() }

// MirrorsTopic reports whether n is a task's table that reads a topic with no operator in between.
func (n *Node) MirrorsTopic() bool {
	return n.Kind == Stateful && n.keepsLatest() && n.Properties().Input == OneTopic
}

// isTable reports whether n stores the rows of a table, windowed or not.
func (n *Node) isTable() bool {
	return n.Codec != nil && n.Store != nil && n.Op.declared.State != UserState
}

// isPlainTable reports whether n stores a table with one row per key, without windows or versions.
func (n *Node) isPlainTable() bool { return n.isTable() && !n.isVersioned() && !n.ClosesRows() }

// CanBeEdited reports whether n is a plain table whose rows depend only on its input stream, so that no retraction contradicts an edit.
func (n *Node) CanBeEdited() bool {
	input := n.Properties().Input
	return n.isPlainTable() && (input == OneTopic || input == OneStream)
}

func (n *Node) emitsMany() bool       { return n.Properties().Output == Several }
func (n *Node) isEitherOr() bool      { return n.Properties().Output == OneBranch }
func (n *Node) emitsEachChange() bool { return n.Properties().Output == EachChange }

// PassesRecords reports whether each output of n stands for one record or change of its input. A store may decide whether and when that
// passes, but adds nothing to it.
func (n *Node) PassesRecords() bool { return n.Kind != Stateful || n.Properties().Output != Computed }

// ForwardsChanges reports whether n emits the changes of its input table as they are, also for rows that its own store lacks.
func (n *Node) ForwardsChanges() bool {
	p := n.Properties()
	return p.Input == OneTable && p.Output == Itself
}

// ignoresWatermark reports whether neither the output nor the rows of n depend on the watermark.
func (n *Node) ignoresWatermark() bool { return n.Properties().Watermark == Untimed }

// usesEventTime reports whether n may treat a record differently once the watermark has passed it. A table with a TTL does not: expiry
// is evaluated at the event time of each lookup.
func (n *Node) usesEventTime() bool {
	return !n.ignoresWatermark() && n.Properties().Watermark != Expires
}

// ClosesByTime reports whether the watermark closes the windows of n, fires its timers or expires its rows.
func (n *Node) ClosesByTime() bool {
	return !n.ignoresWatermark() && n.Properties().Watermark != Exposes
}

// ClosesRows reports whether n is a store whose rows the watermark closes, without tombstones.
func (n *Node) ClosesRows() bool {
	return n.Store != nil && n.Store.Window != "" && !n.ignoresWatermark()
}

// ResumesFromWatermark reports whether n would repeat results, or restore closed rows, if its task lost the committed watermark.
func (n *Node) ResumesFromWatermark() bool {
	return n.ClosesRows() || n.Properties().Watermark == Fires
}
