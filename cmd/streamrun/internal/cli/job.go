package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/job/settings"
)

// Job is an opened job binary with the settings from the command line. The caller must call Close.
type Job struct {
	*program.Program
	Values settings.Values
	Flags  []string // the job's own flags
}

// OpenJob opens the job named target. v and own are the settings and the "job:" section of the configuration file, and args are the
// job's own flags from the command line.
func OpenJob(cmd *cobra.Command, target string, v, own settings.Values, args []string) (*Job, error) {
	p, err := program.Open(cmd.Context(), target, args...)
	if err != nil {
		return nil, Failed(err)
	}
	flags, err := JobFlags(p.Job, own)
	if err := errors.Join(err, CheckSupported(p.Job, v)); err != nil {
		p.Close()
		return nil, err
	}
	return &Job{Program: p, Values: v, Flags: append(flags, args...)}, nil
}

// Command runs a command inside the job binary. It writes its results to out.
func (j *Job) Command(cmd *cobra.Command, name string, args any, out io.Writer) error {
	return Failed(j.Run(cmd.Context(), program.Invocation{
		Name: name, Args: args, Env: j.Values.Environ(), Flags: j.Flags, Out: out, Err: cmd.ErrOrStderr(),
	}))
}

// CheckSupported rejects settings that the job's version of Weir does not have. The job would ignore them, and might
// run without the security that they ask for.
func CheckSupported(job *describe.Job, v settings.Values) error {
	var errs []error
	for _, s := range settings.All {
		known := slices.ContainsFunc(job.Settings, func(has settings.Setting) bool { return has.Name == s.Name })
		if value := v[s.Name]; value.Text != "" && !known {
			errs = append(errs, fmt.Errorf("%s: the job was built with Weir %s, which has no setting %s; rebuild the job with a newer version",
				value.Origin, job.Weir, s.Name))
		}
	}
	return errors.Join(errs...)
}

// JobFlags converts the "job:" section of the configuration file to command-line arguments.
func JobFlags(job *describe.Job, own settings.Values) (args []string, err error) {
	var errs []error
	for name, value := range own {
		if !slices.ContainsFunc(job.Flags, func(f describe.Flag) bool { return f.Name == name }) {
			errs = append(errs, fmt.Errorf("%s: the job has no flag %q", value.Origin, name))
		}
		args = append(args, "-"+name+"="+value.Text)
	}
	slices.Sort(args)
	return args, errors.Join(errs...)
}
