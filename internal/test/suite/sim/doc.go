// Package sim runs the unmodified engine in simulated time, with an embedded broker and in-memory network and disks. A
// seed determines the topology, the input and a fault schedule: crashes, disk loss, pauses, disconnects, restarts,
// broker errors, and lost or delayed responses. Outputs, committed offsets and every process's state must match an
// exactly-once model.
//
//	WEIR_CASES=20000 go test ./internal/test/suite/sim -run TestSeeds -timeout 0
//	go test ./internal/test/suite/sim -run TestSeeds -sim.seed 17 -sim.log -v
//
// TestGenerated does the same for the topologies of package topogen, under that package's conditions. TestGeneratedAtLeastOnce
// runs them without transactions, and checks for lost results. TestOrderedBacklog and TestOrderedLive run jobs that depend on the
// order across partitions. TestGeneratedDisturbances checks the results and delays of jobs under wrong clocks, lag and restarts.
//
// The command in ./mistakes measures which injected bugs the simulation detects.
package sim
