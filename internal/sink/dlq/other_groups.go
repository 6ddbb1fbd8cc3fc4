package dlq

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// groupsByTopic returns the sorted consumer groups that have committed an offset in each topic. Brokers omit the groups that the client
// may not describe. With an error, the result is incomplete.
func groupsByTopic(ctx context.Context, admin *kadm.Client) (map[string][]string, error) {
	listed, err := admin.ListGroups(ctx)
	groups := map[string][]string{}
	for name, response := range admin.FetchManyOffsets(ctx, listed.Groups()...) {
		if err == nil {
			err = response.Err
		}
		response.Fetched.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 && !slices.Contains(groups[o.Topic], name) {
				groups[o.Topic] = append(groups[o.Topic], name)
			}
		})
	}
	for _, names := range groups {
		slices.Sort(names)
	}
	return groups, err
}
