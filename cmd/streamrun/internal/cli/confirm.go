package cli

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

var errNotConfirmed = errors.New("not confirmed; no changes were made")

// Confirm prompts the user before an irreversible action, unless yes is set. It returns an error if the user declines,
// or if standard input is neither a terminal nor a pipe.
func Confirm(cmd *cobra.Command, yes bool, format string, args ...any) error {
	if yes {
		return nil
	}
	in, ok := cmd.InOrStdin().(*os.File)
	if ok && !term.IsTerminal(int(in.Fd())) && in == os.Stdin {
		if info, err := in.Stat(); err != nil || info.Mode()&os.ModeNamedPipe == 0 {
			return errors.New("this action cannot be undone and standard input is not a terminal: pass --yes to confirm")
		}
	}
	fmt.Fprintf(cmd.OutOrStdout(), format+" [y/N] ", args...)
	answer, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	fmt.Fprintln(cmd.OutOrStdout())
	answer = strings.ToLower(strings.TrimSpace(answer))
	if err != nil && answer == "" || answer != "y" && answer != "yes" {
		return Failed(errNotConfirmed)
	}
	return nil
}
