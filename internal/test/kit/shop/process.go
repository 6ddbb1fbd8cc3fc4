package shop

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
)

// Command returns a process of a release, with more settings in its environment.
func (s *Shop) Command(ctx context.Context, r Release, env ...string) *exec.Cmd {
	self, err := os.Executable()
	cmd := exec.CommandContext(ctx, self, s.Args(r)...)
	cmd.Env, cmd.Err = slices.Concat(os.Environ(), []string{"WEIR_BROKERS=" + s.Brokers}, env), err
	return cmd
}

// Probe returns an error unless an instance answers a route, such as /readyz, with status 200.
func Probe(address, route string) error {
	resp, err := http.Get("http://" + address + route)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s%s: %s: %s", address, route, resp.Status, body)
	}
	return err
}
