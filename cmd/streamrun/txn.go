package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/kafka/txn"
)

func txnCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "txn",
		Short: "Show and end open transactions, which make readers wait",
		Long: `Readers of committed records wait for open transactions. Brokers end a transaction when its timeout has run
out; one that they have lost sight of (KIP-664) stays open until it is aborted.`,
	}
	cmd.AddCommand(txnListCommand(), txnAbortCommand())
	return cmd
}

// clusterTransactions are the commands about the transactions of a cluster.
type clusterTransactions struct{ *cli.Connection }

func txnListCommand() *cobra.Command {
	var a clusterTransactions
	var topics []string
	var all bool
	cmd := &cobra.Command{
		Use:   "list [APP]",
		Short: "List open transactions, of one app or of all",
		Long: `list shows the transactions that are open, how long they have been, and what they wait for. With --topic it
also looks into the partitions of topics, for transactions that hang: older than any may be (the brokers'
transaction.max.timeout.ms), and no coordinator is going to end them.`,
		Example: `  streamrun txn list clickstream --brokers localhost:9092
  streamrun txn list --brokers localhost:9092 --topic page-views`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := a.Connect(cmd.Context()); err != nil {
				return err
			}
			defer a.Close()
			return cli.Failed(a.list(cmd.Context(), cmd.OutOrStdout(), strings.Join(args, ""), topics, all))
		},
	}
	a.Connection = cli.AddConnection(cmd)
	cmd.Flags().StringSliceVar(&topics, "topic", nil, "look for hanging transactions in these `topics`")
	cmd.Flags().BoolVar(&all, "all", false, "also list those that have ended")
	return cmd
}

func (a clusterTransactions) list(ctx context.Context, w io.Writer, app string, topics []string, all bool) error {
	listed, err := a.Admin.ListTransactions(ctx, nil, nil)
	if err != nil {
		return fmt.Errorf("cannot list transactions: %w", err)
	}
	var ids []string
	for _, id := range listed.TransactionalIDs() {
		if app == "" || strings.HasPrefix(id, app+".") {
			ids = append(ids, id)
		}
	}
	var described kadm.DescribedTransactions
	if len(ids) > 0 { // without names, all would be described
		if described, err = a.Admin.DescribeTransactions(ctx, ids...); err != nil {
			return fmt.Errorf("cannot describe transactions: %w", err)
		}
	}
	t := cli.NewTable(w, "transactional id", "state", "open for", "timeout", "producer", "partitions")
	n := 0
	for _, d := range described.Sorted() {
		isOpen := d.State == "Ongoing" || strings.HasPrefix(d.State, "Prepare")
		if !all && !isOpen {
			continue
		}
		age := ""
		if d.StartTimestamp > 0 && isOpen {
			age = time.Since(time.UnixMilli(d.StartTimestamp)).Round(time.Millisecond).String()
		}
		t.Row(d.TxnID, d.State, age, time.Duration(d.TimeoutMillis)*time.Millisecond, fmt.Sprintf("%d/%d", d.ProducerID, d.ProducerEpoch),
			partitionsOf(d.Topics))
		n++
	}
	if n > 0 {
		if err := t.Flush(); err != nil {
			return err
		}
	} else {
		fmt.Fprintln(w, "no transaction is open")
	}
	if len(topics) == 0 {
		return nil
	}
	return a.listHanging(ctx, w, topics)
}

// listHanging looks into partitions for transactions that nobody will end.
func (a clusterTransactions) listHanging(ctx context.Context, w io.Writer, topics []string) error {
	details, err := a.Admin.ListTopics(ctx, topics...)
	if err == nil {
		err = details.Error()
	}
	if err != nil {
		return fmt.Errorf("cannot look into the topics: %w", err)
	}
	found, err := txn.Find(ctx, a.Admin, topicsSet(details))
	if err != nil {
		return err
	}
	n := 0
	for _, o := range found {
		if o.IsLost {
			n++
		}
		switch {
		case o.IsHanging:
			fmt.Fprintf(w, "HANGING: topic %s, partition %d, from offset %d; end it with\n"+
				"  streamrun txn abort --topic %[1]s --partition %[2]d --producer %[4]d\n", o.Topic, o.Partition, o.From, o.Producer)
		case o.IsLost:
			fmt.Fprintf(w, "perhaps hanging: topic %s, partition %d, from offset %d, of producer %d: no coordinator is going to end it. "+
				"Look again after %s, when no transaction can be as old\n", o.Topic, o.Partition, o.From, o.Producer,
				o.HangsBeyond.UTC().Format(time.RFC3339))
		}
	}
	if n == 0 {
		fmt.Fprintf(w, "no transaction hangs in %s\n", strings.Join(topics, ", "))
	}
	return nil
}

func partitionsOf(set kadm.TopicsSet) string {
	var parts []string
	for _, t := range set.Sorted() {
		parts = append(parts, fmt.Sprintf("%s %v", t.Topic, t.Partitions))
	}
	return strings.Join(parts, ", ")
}

func txnAbortCommand() *cobra.Command {
	var a clusterTransactions
	var yes bool
	var topic string
	var partition int32
	var producer int64
	cmd := &cobra.Command{
		Use:   "abort [TRANSACTIONAL-ID]",
		Short: "Abort an open transaction",
		Long: `abort ends a transaction by its transactional id, as listed; whoever runs under the id is fenced, starts again
and does its work once more. With --topic, --partition and --producer it ends one that hangs, and refuses others.`,
		Example: `  streamrun txn abort clickstream.5b1f.0 --brokers localhost:9092
  streamrun txn abort --topic page-views --partition 3 --producer 4711 --brokers localhost:9092`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			hanging := cmd.Flags().Changed("topic")
			if hanging == (len(args) == 1) || hanging && !(cmd.Flags().Changed("partition") && cmd.Flags().Changed("producer")) {
				return errors.New("give a transactional id, or else --topic, --partition and --producer: both are what streamrun txn list shows")
			}
			if hanging {
				if _, err := a.Connect(cmd.Context()); err != nil {
					return err
				}
				defer a.Close()
				return a.abortHanging(cmd, topic, partition, producer, yes)
			}
			if _, err := a.Connect(cmd.Context(), kgo.TransactionalID(args[0])); err != nil {
				return err
			}
			defer a.Close()
			return a.abort(cmd, args[0], yes)
		},
	}
	a.Connection = cli.AddConnection(cmd)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	cmd.Flags().StringVar(&topic, "topic", "", "`topic` in which a transaction hangs")
	cmd.Flags().Int32Var(&partition, "partition", 0, "`partition` in which it hangs")
	cmd.Flags().Int64Var(&producer, "producer", 0, "`id` of its producer")
	return cmd
}

func (a clusterTransactions) abort(cmd *cobra.Command, id string, yes bool) error {
	described, err := a.Admin.DescribeTransactions(cmd.Context(), id)
	if err != nil {
		return cli.Failed(fmt.Errorf("cannot describe transaction %s: %w", id, err))
	}
	d, ok := described[id]
	switch {
	case !ok || d.Err != nil:
		return cli.Failed(fmt.Errorf("there is no transactional id %q; streamrun txn list --all shows those there are", id))
	case d.State != "Ongoing":
		fmt.Fprintf(cmd.OutOrStdout(), "%s has no open transaction: it is %s\n", id, d.State)
		return nil
	}
	if err := cli.Confirm(cmd, yes, "Abort the transaction of %s, open since %s, and fence its producer?", id,
		time.UnixMilli(d.StartTimestamp).UTC().Format(time.RFC3339)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), time.Minute)
	defer cancel()
	if _, _, err := a.Client.ProducerID(ctx); err != nil {
		return cli.Failed(fmt.Errorf("cannot take %s over: %w", id, err))
	}
	fmt.Fprintf(cmd.OutOrStdout(), "aborted the transaction of %s\n", id)
	return nil
}

func (a clusterTransactions) abortHanging(cmd *cobra.Command, topic string, partition int32, producer int64, yes bool) error {
	ctx := cmd.Context()
	o, err := a.hanging(ctx, topic, partition, producer)
	if err != nil {
		return cli.Failed(err)
	}
	if err := cli.Confirm(cmd, yes, "Abort the transaction of producer %d in %s, partition %d, from offset %d?", producer, topic, partition,
		o.From); err != nil {
		return err
	}
	if err := txn.Abort(ctx, a.Admin, o); err != nil {
		return cli.Failed(err)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "aborted the transaction of producer %d in %s, partition %d\n", producer, topic, partition)
	return nil
}

// hanging finds a producer's transaction in a partition, if it hangs. To end
// another one would lose what it is about to commit.
func (a clusterTransactions) hanging(ctx context.Context, topic string, partition int32, producer int64) (txn.Open, error) {
	set := kadm.TopicsSet{}
	set.Add(topic, partition)
	found, err := txn.Find(ctx, a.Admin, set)
	if err != nil {
		return txn.Open{}, err
	}
	for _, o := range found {
		switch {
		case o.Producer != producer:
			continue
		case o.IsHanging:
			return o, nil
		case o.IsLost:
			return o, fmt.Errorf("the transaction of producer %d in topic %s, partition %d, may still be alive: try again after %s, "+
				"when no transaction can be as old", producer, topic, partition, o.HangsBeyond.UTC().Format(time.RFC3339))
		}
		return o, fmt.Errorf("the transaction of producer %d in topic %s, partition %d, does not hang: it is that of %s, and ends with it. "+
			"To end it now, and fence who runs under that id: streamrun txn abort %[4]s", producer, topic, partition, o.ID)
	}
	return txn.Open{}, fmt.Errorf("producer %d has no open transaction in topic %s, partition %d", producer, topic, partition)
}
