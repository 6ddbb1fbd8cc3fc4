// Package nexmark implements the Nexmark benchmark, which runs queries over the persons, auctions and bids of an online
// auction site. It contains the event generator, the queries in Weir's DSL, and independently computed expected
// results.
//
// It follows Tucker, Tufte, Papadimos and Maier, "NEXMark – A Benchmark for Queries over Data Streams" (2002), with
// the extensions used by later engines.
package nexmark
