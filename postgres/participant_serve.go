package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Serve answers the commands that a [saga.Send] step writes to a topic. It runs f through [Participant.Once], and writes the
// result to the topic that the command names. f can tell a Do from an Undo by [saga.Command.Undoes], except that the Undo of a
// [saga.Await] looks like a Do. Its context carries the command's trace; see [event.WithTrace].
//
// Serve is a [stream.Stream.MapDurable] with the given name and concurrency n, so a slow command delays only its own saga. A command
// stays in the app's state until its reply is committed; after a crash, the stored result supplies that reply. A repeated command
// is answered again. If f fails, the reply says so, and the saga decides whether to retry.
//
// The stream's error policy applies to records that are not saga commands, and to replies whose topic does not exist. A command
// must have a value: f is not called for a tombstone, so the step times out.
func (p *Participant) Serve[C any](name string, n int, commands stream.Stream[string, C],
	f func(ctx context.Context, tx pgx.Tx, cmd saga.Command, value C) ([]byte, error)) {
	answer := func(ctx context.Context, r stream.Record[string, C]) ([]byte, error) {
		cmd, err := saga.CommandOf(r.Headers)
		if err != nil {
			return nil, err
		}
		data, err := p.Once(event.WithTrace(ctx, r.Headers), cmd, func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
			return f(ctx, tx, cmd, r.Value)
		})
		if err != nil && ctx.Err() != nil {
			return nil, stream.Temporary(err) // the task is closing; its next owner repeats the call
		}
		return cmd.Reply(data, err), nil
	}
	if f == nil {
		answer = nil // Build reports it
	}
	commands.MapDurable(name, n, answer).
		SelectKeyRecord(func(r stream.Record[string, []byte]) string { return commandOf(r).Key }).
		Route(func(r stream.Record[string, []byte]) stream.Topic[string, []byte] {
			return stream.NewTopic(commandOf(r).ReplyTo, serde.String, serde.Bytes)
		})
}

// commandOf returns the command that a reply answers. The reply has the command's headers, which Serve has validated.
func commandOf(reply stream.Record[string, []byte]) saga.Command {
	cmd, _ := saga.CommandOf(reply.Headers)
	return cmd
}
