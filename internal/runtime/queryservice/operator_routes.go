package queryservice

import (
	"net/http"
	"sync"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/locate"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/runtime/queryservice/web"
)

// withOperatorRoutes adds the routes for streamrun to api. Only the query port has them: a service may serve Handler to its own
// users, who must not see logged errors or the topology.
func (s *Service) withOperatorRoutes(api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", api)
	mux.Handle("GET "+activity.Path, web.Tasks(newTasksRoute(s).serve))
	mux.Handle("GET "+describe.RunningPath, web.Job(sync.OnceValue(s.describeJob)))
	mux.Handle("GET "+locate.Path, web.Locate(s.locateKey))
	return mux
}

func (s *Service) describeJob() any {
	job := s.cfg.Describe()
	if s.cfg.Stores != nil {
		job.Restricted = true
		job.Topology.Restrict(s.cfg.Stores)
	}
	return job
}

func (s *Service) locateKey(name, key string) (any, error) {
	store, err := exposedStores{s}.Store(name)
	if err != nil {
		return nil, err
	}
	return locate.Key(s.plan(), locate.Request{Store: name, Key: key, Tasks: store.Partitions}), nil
}
