package program

import (
	"bytes"
	"fmt"
	"os"
)

// checkEntryPoint verifies, without running the executable, that it can answer commands. Any other program would begin its ordinary
// work.
//
// The linker omits functions that a program never calls. It lists the others for stack traces, between zero bytes, in every executable
// format, and also if they are inlined or the symbols are stripped.
func checkEntryPoint(path, name string) error {
	binary, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	calls := func(function string) bool {
		return bytes.Contains(binary, fmt.Appendf(nil, "\x00%s/stream.%s\x00", Module, function))
	}
	switch {
	case calls("Main"), calls("HandleCommands"):
		return nil
	case calls("IngestMain"):
		return fmt.Errorf("%s runs Ingest and has no topology; start it directly, not with streamrun", name)
	}
	return fmt.Errorf("%s was not started, because it cannot answer commands: its main function must call stream.Main, or begin with "+
		"stream.HandleCommands; see docs/guides/embedding.md", name)
}
