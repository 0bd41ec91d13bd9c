package httpapi

import (
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/jsonschema"
	"github.com/raftfleet/raftfleet/internal/routing/longpoll"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// object is an object in JSON.
type object = map[string]any

// describer builds an OpenAPI description.
type describer struct {
	paths      map[string]object
	ids        map[string]bool // of the operations
	components jsonschema.Components
}

// describe returns the OpenAPI description of all routes and of the operations of types.
func describe(types []group.Type) object {
	d := &describer{paths: make(map[string]object), ids: make(map[string]bool)}
	d.components.Rename = componentName
	all := slices.Clone(descriptions)
	for _, route := range WriteRoutes() { // after the reads, which keep their ids where both have one path
		all = append(all, writes[route].description)
	}
	for _, route := range all {
		d.add(route, idOf(route.route), d.schema(route.body, jsonschema.Request), d.schema(route.answer, jsonschema.WithoutNil))
	}
	d.components.Rename = nil // a program may have a package of the same name
	d.addUntyped(types)
	for _, t := range types {
		for _, o := range group.Operations(t) {
			route := routeOf(o, routeTypedCall, routeTypedQuery)
			route.route = strings.Replace(route.route, "{type}", segment(t.TypeName()), 1)
			d.addOperation(route, t.TypeName()+"_"+o.Name, t, o)
		}
	}
	return object{
		"openapi": "3.1.0",
		"info": object{
			"title": "raftfleet", "version": "1", "description": "The HTTP API of a node. Any node answers for all groups.",
			"license": object{"name": "MIT", "identifier": "MIT"},
		},
		"servers": []any{object{"url": "/", "description": "the node that has served this description"}},
		"paths":   d.paths,
		"components": object{
			"schemas":         d.components.Schemas,
			"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}},
		},
		"security": []any{object{}, object{"token": []string{}}},
	}
}

// componentName keeps the names that the bodies and answers of writes had before their types were exported. Generated clients use them.
func componentName(goName string) string {
	name, ours := strings.CutPrefix(goName, "httpapi.")
	if !ours || !strings.HasSuffix(name, "Body") && !strings.HasSuffix(name, "Answer") {
		return goName
	}
	return "httpapi." + strings.ToLower(name[:1]) + name[1:]
}

// addUntyped adds the paths of operations that name no type. An OpenAPI path cannot depend on the type of a group, so it leaves out
// those that several types share.
func (d *describer) addUntyped(types []group.Type) {
	users := make(map[string]int)
	for _, t := range types {
		for _, o := range group.Operations(t) {
			users[routeOf(o, routeCall, routeQuery).route]++
		}
	}
	for _, t := range types {
		for _, o := range group.Operations(t) {
			if route := routeOf(o, routeCall, routeQuery); users[route.route] == 1 {
				d.addOperation(route, idOf(route.route), t, o)["deprecated"] = true
			}
		}
	}
}

// routeOf returns the description of the route for commands or of that for queries, with the name of an operation in its path.
func routeOf(o group.OperationInfo, command, query string) description {
	route := command
	if o.Query {
		route = query
	}
	general := descriptions[slices.IndexFunc(descriptions, func(d description) bool { return d.route == route })]
	general.route = strings.Replace(route, "{op}", segment(o.Name), 1)
	return general
}

func (d *describer) addOperation(route description, id string, t group.Type, o group.OperationInfo) object {
	route.summary = "the command " + o.Name + " of type " + t.TypeName()
	if o.Query {
		route.summary = "the query " + o.Name + " of type " + t.TypeName()
	}
	if command := longpoll.Of(t, o.Name); command != nil {
		o.ArgumentType = command.JSONArgument()
	}
	return d.add(route, id, d.schema(o.ArgumentType, jsonschema.Encoded), d.schema(o.ResultType, jsonschema.Encoded))
}

func (d *describer) schema(t reflect.Type, use jsonschema.Use) object {
	switch t {
	case nil:
		return object{}
	case bytesType:
		if use != jsonschema.Encoded { // the result of an operation is JSON in any case
			return object{"type": "string", "format": "binary"}
		}
	}
	return jsonschema.Of(t).JSON(&d.components, use)
}

var (
	pathParameter = regexp.MustCompile(`\{(\w+)\}`)
	notInIDs      = regexp.MustCompile(`\W+`)
)

// idOf returns what the id of a route's operation is made from. Programs that generate a client name its functions after the ids.
func idOf(route string) string {
	method, path, _ := strings.Cut(route, " ")
	if operation, ok := strings.CutPrefix(path, "/v1/groups/{name}/"); ok {
		return operation
	}
	return strings.ToLower(method) + strings.TrimPrefix(path, "/v1")
}

// uniqueID returns an identifier that no other operation has.
func (d *describer) uniqueID(text string) string {
	id := strings.Trim(notInIDs.ReplaceAllString(text, "_"), "_")
	for id == "" || d.ids[id] {
		id += "_"
	}
	d.ids[id] = true
	return id
}

// add describes a route, and returns its operation.
func (d *describer) add(route description, id string, body, answer object) object {
	method, path, _ := strings.Cut(route.route, " ")
	sent, received := "application/json", "application/json"
	switch {
	case route.route == "GET /metrics":
		received, answer = "text/plain", object{"type": "string"}
	case route.route == routeWatch, route.route == routeTypedWatch, route.route == routeFollow, route.route == routeItems, route.route == routeTypedItems:
		received, answer = "text/event-stream", object{"type": "string"}
	case route.answer == bytesType:
		received = "application/octet-stream"
	}
	if route.body == bytesType {
		sent = "application/octet-stream"
	}
	if route.route == routeCalls {
		sent, received = callstream.ContentType, callstream.ContentType
	}
	failure := object{"application/json": object{"schema": d.schema(reflect.TypeFor[Error](), jsonschema.WithoutNil)}}
	operation := object{
		"operationId": d.uniqueID(id),
		"summary":     route.summary,
		"parameters":  parametersFor(route),
		"responses": object{
			"200":     object{"description": "done", "content": object{received: object{"schema": answer}}},
			"4XX":     object{"description": "the request was refused, or the operation returned an error", "content": failure},
			"default": object{"description": "another error; its outcome says whether anything was done", "content": failure},
		},
	}
	if method == http.MethodPost || method == http.MethodPatch || method == http.MethodPut {
		// The guard wants the content type of JSON, which generated clients send only with a body.
		operation["requestBody"] = object{"required": route.route != routeBackup, "content": object{sent: object{"schema": body}}}
	}
	if d.paths[path] == nil {
		d.paths[path] = make(object)
	}
	d.paths[path][strings.ToLower(method)] = operation
	return operation
}

// parametersFor describes the parameters of a route.
func parametersFor(route description) []object {
	method, path, _ := strings.Cut(route.route, " ")
	all := []object{}
	add := func(in, name string, required bool, description string, schema object) {
		all = append(all, object{"name": name, "in": in, "required": required, "description": description, "schema": schema})
	}
	text := object{"type": "string"}
	for _, m := range pathParameter.FindAllStringSubmatch(path, -1) {
		add("path", m[1], true, parameters[m[1]], text)
	}
	for _, name := range route.query {
		schema := text
		switch {
		case name == "ask", name == "group" && route.body == bytesType:
			schema = object{"type": "array", "items": text}
		case name == "limit", name == "after" && route.route == "GET /v1/events":
			schema = object{"type": "integer", "minimum": 0}
		case slices.Contains([]string{"used",
			"load", "reverse", "keep", "force", "wait", "local", "partial", "keep_existing", "drop_lingering", "pause_effects",
			"dry_run", "allow_duplicates", "key_prefix", "json_names", "no_shards", "failed", "failing"}, name):
			schema = object{"type": "boolean"}
		}
		add("query", name, name == "ask", parameters[name], schema)
	}
	if route.route == routeTransact || slices.Contains(route.query, "command_id") {
		add("header", KeyHeader, false, "1 to 255 bytes, plain or as a quoted string; a repetition with the same key gets the first answer", text)
	}
	if route.route == routeItems || route.route == routeTypedItems {
		add("header", lastEventID, false, "the position of the last item that the caller has; it takes the place of after", text)
	}
	if method == http.MethodDelete || route.body == bytesType {
		add("header", AdminHeader, true, "any value; it takes the place of the content type application/json, which pages of other sites cannot send", text)
	}
	return all
}
