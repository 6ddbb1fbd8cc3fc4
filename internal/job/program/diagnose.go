package program

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/job/describe"
)

// Diagnose runs the job binary to check its cluster. timeout limits each check. env and args hold the job's settings.
func (p *Program) Diagnose(ctx context.Context, timeout time.Duration, env, args []string) (*describe.Diagnosis, error) {
	limit := describeTimeout + time.Duration(len(describe.CheckNames))*timeout
	job, err := p.describe(ctx, limit, args, append(env, describe.Diagnose+"="+timeout.String())...)
	if err != nil {
		return nil, err
	}
	return job.Diagnosis, nil
}
