//weir:integration
package kubernetes

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	security "k8s.io/pod-security-admission/api"
	admission "k8s.io/pod-security-admission/policy"
)

// TestMain stands in for tier.IntegrationPackage, which this module cannot import.
func TestMain(m *testing.M) {
	if tier := os.Getenv("WEIR_TESTS"); tier == "" || tier == "quick" {
		fmt.Println("this package runs with WEIR_TESTS=integration\ntesting: warning: no tests to run")
		return
	}
	m.Run()
}

// TestPodMeetsRestrictedSecurityStandard runs the checks of the API server's Pod Security admission controller.
func TestPodMeetsRestrictedSecurityStandard(t *testing.T) {
	evaluator, err := admission.NewEvaluator(admission.DefaultChecks(), nil)
	if err != nil {
		t.Fatal(err)
	}
	set, _, _ := manifests(t)
	pod := set.Spec.Template
	evaluate := func() admission.AggregateCheckResult {
		level := security.LevelVersion{Level: security.LevelRestricted, Version: security.LatestVersion()}
		return admission.AggregateCheckResults(evaluator.EvaluatePod(level, &pod.ObjectMeta, &pod.Spec))
	}
	if result := evaluate(); !result.Allowed {
		t.Errorf("the pod is rejected: %s", result.ForbiddenDetail())
	}
	pod.Spec.Containers[0].SecurityContext = nil
	if evaluate().Allowed {
		t.Error("the evaluator accepts a container without a security context")
	}
}

func TestPodsSpreadOverNodesAndZones(t *testing.T) {
	set, _, _ := manifests(t)
	pod := set.Spec.Template
	for _, key := range []string{core.LabelHostname, core.LabelTopologyZone} {
		if !slices.ContainsFunc(pod.Spec.TopologySpreadConstraints, func(c core.TopologySpreadConstraint) bool {
			return c.TopologyKey == key && c.MaxSkew == 1 && c.LabelSelector != nil && maps.Equal(c.LabelSelector.MatchLabels, pod.Labels)
		}) {
			t.Errorf("no constraint spreads the pods over %s", key)
		}
	}
}

// By default, a budget forbids evicting any pod while too few are ready, and no pod is ready during a Kafka outage.
func TestUnreadyPodsDoNotBlockNodeDrains(t *testing.T) {
	_, _, budget := manifests(t)
	if p := budget.Spec.UnhealthyPodEvictionPolicy; p == nil || *p != policy.AlwaysAllow {
		t.Error("the disruption budget does not allow the eviction of unready pods")
	}
}
