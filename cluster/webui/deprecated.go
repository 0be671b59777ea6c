package webui

import (
	"net/http"

	"github.com/troupe-project/troupe/messages/service"
)

// ServiceKind returns the kind of a service by its name: marathon, chronos, troupe-batch, or "" for others.
//
// Deprecated: Services declare their kind. Use service.ClaimedKind.
func ServiceKind(name string) string { return service.FormerKind(name) }

// ServicePage is like PageOfService for services whose names contain their kinds.
//
// Deprecated: Use PageOfService.
func ServicePage(urlPath string) http.Handler { return PageOfService(urlPath, service.FormerKind) }
