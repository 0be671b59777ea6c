package api

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/routing"
)

// servicePorts handles routing.ServicePortsPath, which Mesos doesn't have.
func (a *Agent) servicePorts(w http.ResponseWriter, r *http.Request) {
	ports := []routing.ServicePort{}
	if a.config.ServicePorts != nil {
		for port, service := range a.config.ServicePorts() {
			ports = append(ports, routing.ServicePort{Service: service, Number: port.Number, Protocol: port.Protocol, Address: port.Address})
		}
	}
	slices.SortFunc(ports, func(a, b routing.ServicePort) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Protocol, b.Protocol))
	})
	web.JSON(w, r, web.NewBody(web.PlainJSON(ports)))
}
