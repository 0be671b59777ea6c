package apps

import (
	"slices"
	"testing"
)

// Dependencies are imported first, whether apps or groups declare them.
func TestServicesInDependencyOrder(t *testing.T) {
	var found services
	found.collect(ServiceGroup{ID: "/", Groups: []ServiceGroup{
		{ID: "/shop", Apps: []map[string]any{
			{"id": "/shop/api", "dependencies": []any{"sql", "/shop/cache"}}, {"id": "/shop/cache", "dependencies": []any{"/shop/api"}}, {"id": "/shop/sql"},
		}},
		{ID: "/front", Dependencies: []string{"/shop"}, Apps: []map[string]any{{"id": "/front/web"}}},
		{ID: "/all", Pods: []map[string]any{{"id": "/all/pair"}}},
	}})
	found.sort()
	var order []string
	for _, one := range found.Definitions {
		order = append(order, one.ID)
	}
	// Marathon rejects cycles, but sorting one would still end.
	if want := []string{"/all/pair", "/shop/sql", "/shop/cache", "/shop/api", "/front/web"}; !slices.Equal(order, want) {
		t.Errorf("the order is %v, want %v", order, want)
	}
}

// Scaling a pod keeps its other scaling settings.
func TestPodsKeepMaxInstances(t *testing.T) {
	pod := newService(map[string]any{"id": "/pair", "scaling": map[string]any{"kind": "fixed", "instances": 1.0, "maxInstances": 3.0}}, true)
	scaling, _ := pod.With(2).Fields["scaling"].(map[string]any)
	if scaling["instances"] != 2 || scaling["maxInstances"] != 3.0 || pod.Instances() != 1 {
		t.Errorf("scaling from 1 to 2 of at most 3 changed the instances to %v, before: %d", scaling, pod.Instances())
	}
}
