package topogen

import "github.com/weirstream/weir/internal/test/kit/model/batch"

// Regressions are shrunk cases that a wrong engine fails, by what they show. Both runners run them.
var Regressions = map[string]Case{
	"a filter keeps an intermediate sum that only another order reaches": {
		Job: batch.Job{
			Partitions: 3, Ending: "bounded", Ordered: true,
			Nodes: []batch.Node{
				{Op: "stream"},
				{Op: "map", In: []int{0}},
				{Op: "global"},
				{Op: "join-global", In: []int{1, 2}, A: 1, Variant: 1},
				{Op: "map-async", In: []int{3}},
				{Op: "map", In: []int{4}},
				{Op: "rekey", In: []int{5}, A: 3},
				{Op: "aggregate", In: []int{6}, Form: 54},
				{Op: "table-filter", In: []int{7}},
			},
			Records: []batch.Input{
				{Key: "e", Time: 1001, Payload: 16, Deleted: true},
				{Key: "b", Time: 1002, Payload: 783},
				{Key: "b", Time: 1042, Payload: 61},
				{Key: "c", Time: 1043, Payload: 231},
				{Source: 2, Key: "a", Time: 1076, Payload: 665},
			},
		},
		Conditions: Conditions{Transactional: true},
	},
	"the last results of a global window rank after the deadlines before them": {
		Job: batch.Job{
			Partitions: 3, Ending: "heartbeat", Ordered: true,
			Nodes: []batch.Node{
				{Op: "stream", A: 3},
				{Op: "rekey", In: []int{0}, A: 6},
				{Op: "forever", In: []int{1}, A: 3, Variant: 1},
				{Op: "repartition", In: []int{2}},
				{Op: "session", In: []int{3}, A: 5},
				{Op: "rekey", In: []int{4}, A: 6},
				{Op: "cut", In: []int{5}, A: 100},
			},
			Records: []batch.Input{
				{Key: "a", Time: 1107, Payload: 82},
				{Key: "b", Time: 1113, Payload: 865},
				{Key: "b", Time: 1116, Payload: 206},
				{Key: "a", Time: 1117, Payload: 946},
				{Key: "b", Time: 1157, Payload: 378},
			},
		},
	},
	"a row that the last record of a bounded run writes in the past expires": {Job: batch.Job{
		Partitions: 2, Ending: "bounded", Ordered: true,
		Nodes: []batch.Node{
			{Op: "stream", A: 10},
			{Op: "rekey", In: []int{0}, A: 1},
			{Op: "rekey", In: []int{1}, A: 6},
			{Op: "aggregate", In: []int{2}, A: 20, Variant: 2, Form: 47},
		},
		Records: []batch.Input{{Key: "a", Time: 1054}, {Key: "b", Time: 1088, Deleted: true}, {Key: "a", Time: 1054, Payload: 12}},
	}},
	"the results of two windows reach a join in the order of their deadlines": {Job: batch.Job{
		Partitions: 1, Ending: "heartbeat", Ordered: true,
		Nodes: []batch.Node{
			{Op: "stream", A: 10},
			{Op: "sliding", In: []int{0}, A: 10, Variant: 1},
			{Op: "stream", A: 10},
			{Op: "cumulative", In: []int{2}, A: 3, B: 3},
			{Op: "join", In: []int{1, 3}, A: 3, B: 10, Variant: 13},
		},
		Records: []batch.Input{
			{Key: "a", Time: 1066, Payload: 286}, {Key: "a", Time: 1071, Payload: 428}, {Source: 2, Key: "a", Time: 1074, Payload: 211},
		},
	}},
	"a bounded run retries a call that follows the last watermark record": {
		Job: batch.Job{
			Partitions: 1, Ending: "bounded", Ordered: true,
			Nodes: []batch.Node{
				{Op: "stream"},
				{Op: "map-durable", In: []int{0}},
				{Op: "stream"},
				{Op: "rekey", In: []int{2}, A: 6},
				{Op: "sliding", In: []int{1, 3}, A: 10, Variant: 1},
			},
			Records: []batch.Input{{Key: "e", Time: 1058, Payload: 790}},
		},
		Conditions: Conditions{ShortQueues: true, Seed: 3970},
	},
	"a timer in a gap is not counted for a watermark that is read downstream": {Job: batch.Job{
		Partitions: 1, Ending: "heartbeat", Ordered: true,
		Nodes: []batch.Node{
			{Op: "stream", A: 3},
			{Op: "rekey", In: []int{0}, A: 1},
			{Op: "tumbling", In: []int{1}, A: 10, Grace: 15},
			{Op: "stream"},
			{Op: "process-timer", In: []int{3}, A: 30},
			{Op: "aggregate", In: []int{2, 4}, A: 20, Variant: 2},
			{Op: "every", In: []int{5}, A: 30},
		},
		Records: []batch.Input{{Key: "c", Time: 1005, Payload: 172}, {Source: 3, Key: "a", Time: 1002, Payload: 809}},
	}},
	"a crash at the end of a bounded run expires no row": {Job: batch.Job{
		Partitions: 2, Ending: "bounded", Ordered: true,
		Nodes: []batch.Node{
			{Op: "stream"},
			{Op: "join", In: []int{0, 0}, A: 10, B: 10, Variant: 15},
			{Op: "stream"},
			{Op: "cut", In: []int{2}, A: 100},
			{Op: "rekey", In: []int{3}, A: 6},
			{Op: "tumbling", In: []int{1, 4}, A: 10, Variant: 2},
			{Op: "watchdog", In: []int{5}, A: 12},
			{Op: "aggregate", In: []int{5}, A: 20, Variant: 1},
		},
		Records: []batch.Input{
			{Key: "a", Time: 1030, Payload: 510}, {Source: 2, Key: "a", Time: 1001, Payload: 65}, {Source: 2, Key: "a", Time: 1049, Payload: 12},
		},
	}},
	"the last updates of windows pass a timer at the end of a bounded run": {Job: batch.Job{
		Partitions: 1, Ending: "bounded", Ordered: true,
		Nodes: []batch.Node{
			{Op: "stream", A: 10},
			{Op: "window-updates", In: []int{0}, A: 2, B: 5, Variant: 1},
			{Op: "process-timer", In: []int{1}, A: 12},
		},
		Records: []batch.Input{{Key: "a", Time: 604801082, Payload: 573}, {Key: "c", Time: 604801122, Payload: 531}},
	}},
	"a writer that reopens within a backlog has not caught up": {Job: batch.Job{
		Partitions: 1, Ending: "heartbeat", Ordered: true,
		Nodes: []batch.Node{
			{Op: "stream"},
			{Op: "process-timer", In: []int{0}, A: 30},
			{Op: "rekey", In: []int{1}, A: 1},
			{Op: "stream"},
			{Op: "rekey", In: []int{3}, A: 1},
			{Op: "merge", In: []int{2, 4}},
		},
		Records: []batch.Input{
			{Key: "a", Time: 1008}, {Key: "a", Time: 1009}, {Key: "a", Time: 1054}, {Key: "a", Time: 1055}, {Source: 3, Key: "a", Time: 1148},
		},
	}, Conditions: Conditions{ShortQueues: true, Seed: 396}},
	"equal deadlines fire in the order of declaration": {Job: batch.Job{
		Partitions: 1, Ending: "heartbeat", Ordered: true,
		Nodes: []batch.Node{
			{Op: "stream"},
			{Op: "tumbling", In: []int{0}, A: 10},
			{Op: "stream"},
			{Op: "tumbling", In: []int{2}, A: 10},
			{Op: "merge", In: []int{1, 3}},
		},
		Records: []batch.Input{{Key: "a", Time: 1001}, {Source: 2, Key: "a", Time: 1002}},
	}},
	"a writer whose watermark is ahead makes Deduplicate forget nothing": {Job: batch.Job{
		Partitions: 3, Ending: "heartbeat", Ordered: true,
		Nodes: []batch.Node{
			{Op: "stream", A: 10},
			{Op: "cumulative", In: []int{0}, A: 2, B: 10, Variant: 1},
			{Op: "rekey", In: []int{1}, A: 3},
			{Op: "deduplicate", In: []int{2}, A: 4},
		},
		Records: []batch.Input{{Key: "e", Time: 1005}, {Key: "c", Time: 1005}},
	}},
	"the stamp of an update does not make the next update late": {Job: batch.Job{
		Partitions: 1, Ending: "heartbeat", Ordered: true,
		Nodes: []batch.Node{
			{Op: "stream"},
			{Op: "repartition", In: []int{0}},
			{Op: "window-updates", In: []int{1}, A: 2, B: 5, Variant: 1},
			{Op: "sort-by-time", In: []int{2}},
		},
		Records: []batch.Input{{Key: "a", Time: 1001}, {Key: "b", Time: 1004}},
	}},
	"a table update is not late for a window of its task": {Job: batch.Job{
		Partitions: 1, Ending: "idle",
		Nodes: []batch.Node{
			{Op: "stream", A: 10},
			{Op: "session", In: []int{0}, A: 10},
			{Op: "to-table", In: []int{1}},
			{Op: "updates", In: []int{2}},
			{Op: "sliding", In: []int{3}, A: 10},
		},
		Records: []batch.Input{{Key: "a", Time: 1004}, {Key: "a", Time: 1033}},
	}},
	"a result that passes MapDurable and MapAsync is not late": {Job: batch.Job{
		Partitions: 1, Ending: "heartbeat",
		Nodes: []batch.Node{
			{Op: "stream", A: 10},
			{Op: "map-durable", In: []int{0}},
			{Op: "sliding", In: []int{1}, A: 25},
			{Op: "map-async", In: []int{2}},
			{Op: "newest", In: []int{3}, A: 30},
		},
		Records: []batch.Input{{Key: "a", Time: 1049}},
	}},
	"a tombstone that waits for its expiry holds back no other task": {Job: batch.Job{
		Partitions: 3, Ending: "advance",
		Nodes: []batch.Node{
			{Op: "stream", A: 10},
			{Op: "stream", Timestamps: true},
			{Op: "join-as-of", In: []int{0, 1}, A: 1, Variant: 1},
			{Op: "repartition", In: []int{2}},
			{Op: "hopping", In: []int{3}, A: 3, B: 3},
		},
		Records: []batch.Input{{Key: "f", Time: 1044}, {Key: "e", Time: 604801047}, {Source: 1, Key: "f", Time: 1058, Deleted: true}},
	}},
	"a timer that the clock fires is not late for a later stage of its task": {Job: batch.Job{
		Partitions: 3, Ending: "advance",
		Nodes: []batch.Node{
			{Op: "stream"},
			{Op: "repartition", In: []int{0}},
			{Op: "process-timer", In: []int{0}, A: 4},
			{Op: "join-as-of", In: []int{2, 1}, A: 20},
		},
		Records: []batch.Input{{Key: "d", Time: 604801002}, {Key: "f", Time: 1004}},
	}},
	"a timer that the clock fires is not late for a stage that follows another source": {Job: batch.Job{
		Partitions: 3, Ending: "advance",
		Nodes: []batch.Node{
			{Op: "stream"},
			{Op: "stream"},
			{Op: "repartition", In: []int{1}},
			{Op: "process-timer", In: []int{0}, A: 4},
			{Op: "join-as-of", In: []int{3, 2}, A: 20},
			{Op: "repartition", In: []int{0}},
			{Op: "merge", In: []int{5, 1}},
		},
		Records: []batch.Input{{Source: 1, Key: "d", Time: 604801002}, {Key: "f", Time: 1004}},
	}},
}
