package httpapi

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/admin/api"
)

// MaxGroupsListed is the maximum number of groups in one answer, and the default limit.
const MaxGroupsListed = 1000

// Ask sends a read to the client's node.
func Ask[T any](ctx context.Context, c *Client, q api.Of[T], about api.About) (v T, err error) {
	route, names := parametersOf(string(q))
	values := queryOf("by", about.By, "node", about.Node, "group", about.Group, "prefix", about.Prefix, "type", about.Type, "action", about.Action,
		"id", about.Effect, "used", ifSet(about.Used), "load", ifSet(about.Load), "no_shards", ifSet(about.NoShards),
		"failing", ifSet(about.Failing), "after", about.After, "limit", ifSet(max(about.Limit, 0)))
	maps.DeleteFunc(values, func(name string, _ []string) bool { return !slices.Contains(names, name) })
	r := request{route: route, thing: about.Node + about.Group, query: values}
	if strings.HasPrefix(route, http.MethodPost) {
		if r.body, err = encode(about.WhatIf); err != nil {
			return v, err
		}
	}
	return fetch[T](ctx, c, r)
}

// parametersOf splits "GET /v1/balance/plan?limit" into the route and the names of its parameters.
func parametersOf(q string) (route string, names []string) {
	route, list, _ := strings.Cut(q, "?")
	return route, strings.FieldsFunc(list, func(r rune) bool { return r == '&' })
}

// answer returns the endpoint of a question.
func answer(ask func(context.Context, api.About) (any, error), names []string) endpoint {
	return func(w http.ResponseWriter, r *http.Request) error {
		about, err := aboutOf(r, names)
		if err != nil {
			return err
		}
		v, err := ask(r.Context(), about)
		if err != nil {
			return err
		}
		return writeJSON(w, withoutNull(v))
	}
}

// aboutOf reads the parameters of a question from its request.
func aboutOf(r *http.Request, names []string) (api.About, error) {
	if _, err := thingOf(r); err != nil {
		return api.About{}, err
	}
	q := readQuery(r, names...)
	about := api.About{
		Node: r.PathValue("node") + q.text("node"), Group: r.PathValue("name") + q.text("group"), By: q.text("by"), Action: q.text("action"), Effect: q.text("id"),
		Prefix: q.text("prefix"), Type: q.text("type"), Used: q.flag("used"), Load: q.flag("load"), After: q.text("after"), Limit: int(min(q.number("limit"), 1<<30)),
		NoShards: q.flag("no_shards"), Failing: q.flag("failing"),
	}
	if !slices.Contains([]string{"", "load", "size", "timers"}, about.By) {
		q.fail("use load, size or timers", "by is %q", about.By)
	}
	if q.err != nil {
		return about, q.err
	}
	if r.Pattern == "/v1/groups" && (about.Limit == 0 || about.Limit > MaxGroupsListed) {
		about.Limit = MaxGroupsListed
	}
	if r.Method != http.MethodPost {
		return about, nil
	}
	err := readJSON(r, &about.WhatIf)
	if err == nil {
		err = checkWhatIf(&about.WhatIf)
	}
	return about, err
}

// withoutNull returns v with empty lists instead of nil ones, so that they are [] in JSON and not null.
func withoutNull(v any) any {
	p := reflect.New(reflect.TypeOf(v))
	p.Elem().Set(reflect.ValueOf(v))
	fillLists(p.Elem())
	return p.Interface()
}

func fillLists(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			fillLists(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			fillLists(v.Field(i))
		}
	case reflect.Slice:
		if v.IsNil() && v.CanSet() {
			v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		}
		for i := range v.Len() {
			fillLists(v.Index(i))
		}
	}
}
