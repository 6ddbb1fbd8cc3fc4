package engine

import "github.com/weirstream/weir/internal/job/command"

// CommandJob returns the topology and settings for a command that runs instead of the engine.
func (e *Engine) CommandJob() *command.Job {
	return &command.Job{
		Plan: e.cfg.Plan, Client: e.clientOptions(), ExactlyOnce: e.cfg.ExactlyOnce, TransactionTimeout: e.cfg.TransactionTimeout,
		Replication: e.cfg.Replication, InternalTopicConfig: e.cfg.InternalTopicConfig, Log: e.cfg.Log,
	}
}
