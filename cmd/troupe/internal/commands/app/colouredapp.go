package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/cluster/bluegreen"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// colouredApp is the definition of an app that is deployed as blue or green.
type colouredApp struct {
	group      string
	definition map[string]any
	labels     map[string]any
	port       map[string]any // contains the service port of the app's first port
	portKey    string
}

func newColouredApp(definition map[string]any) (*colouredApp, error) {
	app := &colouredApp{definition: definition}
	app.labels, _ = definition["labels"].(map[string]any)
	app.group, _ = app.labels[bluegreen.DeploymentGroup].(string)
	if app.group == "" {
		return nil, cli.UsageError{Err: errors.New("the app requires the label " + bluegreen.DeploymentGroup + ", with the same value in all versions")}
	}
	if app.id() == "" {
		return nil, cli.UsageError{Err: errors.New(`the app requires an "id"`)}
	}
	if app.port, app.portKey = firstPort(definition); number(fmt.Sprint(app.port[app.portKey])) == 0 {
		return nil, cli.UsageError{Err: errors.New("the app requires a fixed service port, such as 10000, in portDefinitions or container.portMappings")}
	}
	return app, nil
}

// firstPort returns the object that contains the service port of an app's first port, and the key of this port.
func firstPort(definition map[string]any) (map[string]any, string) {
	container, _ := definition["container"].(map[string]any)
	docker, _ := container["docker"].(map[string]any)
	for _, place := range []struct {
		ports any
		key   string
	}{{container["portMappings"], "servicePort"}, {docker["portMappings"], "servicePort"}, {definition["portDefinitions"], "port"}} {
		if ports, _ := place.ports.([]any); len(ports) > 0 {
			port, _ := ports[0].(map[string]any)
			return port, place.key
		}
	}
	if ports, _ := definition["ports"].([]any); len(ports) > 0 {
		port := map[string]any{"port": ports[0]}
		definition["portDefinitions"] = []any{port}
		for _, other := range ports[1:] {
			definition["portDefinitions"] = append(definition["portDefinitions"].([]any), map[string]any{"port": other})
		}
		delete(definition, "ports")
		return port, "port"
	}
	return nil, ""
}

func (a *colouredApp) id() string {
	id, _ := a.definition["id"].(string)
	return id
}

// first prepares an app that doesn't replace another one.
func (a *colouredApp) first() {
	instances := 1
	if given, isGiven := a.definition["instances"]; isGiven {
		instances = number(fmt.Sprint(given))
	}
	a.colour("blue", number(fmt.Sprint(a.port[a.portKey])), instances, 0)
}

// replace prepares an app as the other color of an existing one, with the same final number of instances.
func (a *colouredApp) replace(old *bluegreen.App, initial, most int) {
	colour := "blue"
	if old.Labels[bluegreen.DeploymentColour] == "blue" {
		colour = "green"
	}
	// Marathon assigns a service port to only one app. 0: Marathon chooses the port.
	port, own := number(fmt.Sprint(a.labels[bluegreen.DeploymentPort])), number(fmt.Sprint(a.port[a.portKey]))
	if port != 0 && old.HasServicePort(port) {
		port = own
	}
	most = min(most, old.Instances)
	a.definition["instances"] = min(initial, old.Instances)
	if most > 0 {
		a.definition["instances"] = min(initial, most)
	}
	a.colour(colour, port, old.Instances, most)
}

func (a *colouredApp) colour(colour string, port, target, most int) {
	id := appid.Absolute(a.id())
	a.labels[bluegreen.DeploymentID] = id
	a.labels["HAPROXY_0_PORT"] = fmt.Sprint(a.port[a.portKey])
	a.labels[bluegreen.DeploymentTarget] = strconv.Itoa(target)
	a.labels[bluegreen.DeploymentNew] = strconv.Itoa(most)
	a.labels[bluegreen.DeploymentColour] = colour
	a.labels[bluegreen.DeploymentStart] = time.Now().UTC().Format("2006-01-02T15:04:05.000000")
	a.definition["id"], a.port[a.portKey] = id+"-"+colour, port
}

func (a *colouredApp) print(to io.Writer) error {
	encoder := json.NewEncoder(to)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(a.definition)
}

// number parses a number; 0: it is missing.
func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func encoded(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}
