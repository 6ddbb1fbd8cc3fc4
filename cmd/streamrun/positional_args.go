package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// positionalArgs requires one argument for each name. Arguments after "--" are the job's own flags, and are not counted.
func positionalArgs(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		own := len(args)
		if dash := cmd.ArgsLenAtDash(); dash >= 0 {
			own = dash
		}
		if own != len(names) {
			return fmt.Errorf("expected %s, got %d arguments; put the job's own flags after --", strings.Join(names, " and "), own)
		}
		return nil
	}
}
