// Command differential plays random inputs through the same topologies in Kafka Streams 4.4 and in Weir, compares what comes out, and shows
// the smallest input for each way in which it differs that Weir's documentation does not declare.
//
//	go run ./internal/test/differential                           all topologies, 50 inputs of 60 to 100 records each
//	go run ./internal/test/differential -t 'session*' -n 9 -v     some topologies, fewer inputs; declared differences are shown too
//	go run ./internal/test/differential -play <scenarios          given inputs, a JSON object per line, with both outputs side by side:
//
//	{"topology":"count","records":[{"topic":"in","key":"a","value":"12","ts":1000},{"topic":"in","key":"a","value":null,"ts":1003}]}
//
// The exit status is 1 if a difference is not declared. Java 17 and Maven are needed.
//
// Each topology stands twice, under one name: in a Go file here, and in the Java file of the same name in kstreams. Keys and values are
// strings, values of two digits. Where outputs differ, the smallest set of kinds is named that makes them equal (classify.go), and
// declared.go says which of them are declared for which topologies, and where.
//
// Fair means: one partition; a commit after each record on both sides; no cache and no wall-clock throttling in Kafka Streams. Where
// there are two sources, event time moves on both after each record, since it is the latest of all inputs there and the least of them
// here. Tombstones pass functions of values there as they do here.
package main
