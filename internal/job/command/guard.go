package command

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// RequestedBy returns the environment variable with which streamrun has asked this process for a command, or "".
func RequestedBy() string {
	for _, name := range []string{describe.Request, Variable} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// CheckMayProcess keeps a program that streamrun has started from processing records that the operator has not asked for.
func CheckMayProcess(brokers []string) error {
	if name := RequestedBy(); name != "" {
		return errclass.Refused(fmt.Errorf("streamrun has started this process only to answer a command such as describe or plan "+
			"(%s is set), so it must not process records; call stream.HandleCommands first in main", name))
	}
	if os.Getenv(describe.CheckBrokers) == "" {
		return nil
	}
	v := settings.Values{}
	_ = v.Env(os.LookupEnv) // streamrun has validated the settings
	if given := v.List("brokers"); !slices.Equal(given, brokers) {
		return errclass.Refused(fmt.Errorf("streamrun has started this process for the brokers %s, but Config.Brokers is %s; "+
			"take the settings from stream.FromEnv, or start the program directly", strings.Join(given, ","), strings.Join(brokers, ",")))
	}
	return nil
}
