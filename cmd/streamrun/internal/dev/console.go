package dev

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/weirstream/weir/cmd/streamrun/internal/console"
	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/locate"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
)

// queryPort is where the job serves the console's queries.
const queryPort = "127.0.0.1:0"

// serveExampleConsole serves the console of a built-in example, which runs in this process.
func (s *session) serveExampleConsole(plan *graph.Plan) (stop func(), err error) {
	run := func(_ context.Context, name string, args, result any) error {
		request, ok := args.(locate.Request)
		if !ok {
			return fmt.Errorf("the built-in examples do not support %s", name)
		}
		text, err := json.Marshal(locate.Key(plan, request))
		if err != nil {
			return err
		}
		return json.Unmarshal(text, result)
	}
	return s.serveConsole(describe.Of(plan, s.o.guarantee), nil, run)
}

// serveJobConsole serves the console of a job in a child process. It adds a query port to own, the settings that dev gives
// the job, unless the user has configured one.
func (s *session) serveJobConsole(p *program.Program, args []string, own settings.Values) (stop func(), err error) {
	user := settings.Values{}
	_ = user.Env(os.LookupEnv) // the job reports invalid settings
	if file := os.Getenv("WEIR_CONFIG"); file != "" {
		_, _ = user.File(file)
	}
	if user.Text("queries") == "" {
		own["queries"] = settings.Value{Text: queryPort}
	}
	return s.serveConsole(p.Job.Topology, user, monitor.RunIn(p, own, args))
}

func (s *session) serveConsole(top *describe.Topology, v settings.Values, run monitor.Runner) (stop func(), err error) {
	useTLS := v.Text("queries-tls-cert") != "" // these are the job's own settings, so a token does not imply TLS
	queries, err := get.NewClient(get.ClientConfig{App: top.App, Admin: s.admin, Settings: v, TLS: &useTLS, Log: s.errOut})
	if err != nil {
		return nil, err
	}
	server, err := console.Start(s.o.consoleAddr, console.Handler(monitor.New(top, s.client, queries, run), ""))
	if err != nil {
		return nil, fmt.Errorf("%w; choose another --console-addr", err)
	}
	s.consoleURL = server.URL
	return server.Close, nil
}
