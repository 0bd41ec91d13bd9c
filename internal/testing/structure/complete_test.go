package structure

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

const catalogPackage = module + "internal/state/catalog"

// These methods of a catalog list all its groups, or look for a name.
var (
	listings = []string{"Groups", "AllGroups", "AllGroupsIf", "EachGroup", "List", "Archives", "LostAt", "Excerpt"}
	lookups  = []string{"Group", "Find", "FindAll", "Archive", "EndedAs"}
)

// mayUseIncomplete has the packages and functions that list groups or report absence without a router.Complete, and
// why that is safe.
var mayUseIncomplete = map[string]string{
	"planner":                     "it plans for the groups that it knows, and again after an adoption",
	"homes sweep":                 "it only changes the groups that it finds",
	"router ServeRoutes":          "a route is a hint",
	"router ServeRoutePage":       "a route is a hint",
	"router GroupNow":             "catalogFor has checked the copy",
	"router ServeRecords":         "catalogFor has checked the copy",
	"router LocateEnded":          "it checks the copy itself",
	"control PlanCatalogRecovery": "it describes a copy that cannot catch up",
	"control awaitIndexed":        "it looks for the groups that this node has just restored",
	"control alreadyGone":         "it is about one GroupID, and asks MayExist",
	"control scan":                "it only asks the groups that it finds to forget their rejections",
	"indexes addLayout":           "it only counts objects, to show the progress",
	"indexes visitLoaded":         "a group that is adopted later gets a new layout",
	"consumers follow":            "a group that is adopted later starts the visits of its type again",
	"diagnostics explain":         "it asks a complete copy for a name that it does not find",
	"diagnostics groupStatus":     "Router.LocateHere decides whether the name is absent",
	"diagnostics pageOf":          "its callers pass a complete copy, unless the question says AsIs",
	"diagnostics inDoubt":         "a diagnosis must work during a recovery, which it reports as groups_unknown",
	"diagnostics find":            "the same",
	"diagnostics fleetProblems":   "the same",

	"diagnostics lacksRoomToLinger": "it is part of fleetProblems",
}

// A copy of the catalog can lack groups, so a listing or a "not found" from it would be wrong.
func TestOnlyACompleteCatalogListsGroupsOrReportsAbsence(t *testing.T) {
	integration.Only(t)
	used := make(map[string]bool)
	eachFunctionUsingCatalog(t, func(pkg string, f *ast.FuncDecl, info *types.Info) {
		offense := incompleteUse(f, info)
		switch where := pkg + " " + f.Name.Name; {
		case offense == "":
		case mayUseIncomplete[pkg] != "":
			used[pkg] = true
		case mayUseIncomplete[where] != "":
			used[where] = true
		default:
			t.Errorf("%s %s: use Router.CompleteCatalog, ListableCatalog, GroupNow or Records", where, offense)
		}
	})
	for where := range mayUseIncomplete {
		if !used[where] {
			t.Errorf("%s is allowed what it does not do: take it off the list", where)
		}
	}
}

// incompleteUse returns what a function concludes from a catalog that may lack groups, or "".
func incompleteUse(f *ast.FuncDecl, info *types.Info) string {
	var lists, looksUp, reports string
	ast.Inspect(f, func(n ast.Node) bool {
		if call, is := n.(*ast.CallExpr); is && types.ExprString(call.Fun) == "errors.Is" {
			return false
		}
		e, is := n.(*ast.SelectorExpr)
		if !is {
			return true
		}
		name := e.Sel.Name
		if name == "ErrNoGroup" || name == "ErrNoArchive" {
			reports = name
		}
		if s := info.Selections[e]; s != nil && s.Kind() == types.MethodVal && mayBeIncomplete(s.Recv()) {
			if slices.Contains(listings, name) {
				lists = name
			} else if slices.Contains(lookups, name) {
				looksUp = name
			}
		}
		return true
	})
	switch {
	case lists != "":
		return "calls " + lists + " on a copy that may lack groups"
	case looksUp != "" && reports != "":
		return "returns " + reports + " after it has called " + looksUp + " on a copy that may lack groups"
	}
	return ""
}

func mayBeIncomplete(t types.Type) bool {
	name := strings.TrimPrefix(types.Unalias(t).String(), "*")
	return name == catalogPackage+".Machine" || name == catalogPackage+".View"
}

// eachFunctionUsingCatalog checks the types of the product's packages that import the catalog or the router.
func eachFunctionUsingCatalog(t *testing.T, visit func(pkg string, f *ast.FuncDecl, info *types.Info)) {
	out, err := exec.Command("go", "list", "-deps", "-export", "-json=ImportPath,Dir,GoFiles,Imports,Export",
		module+"fleet").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	exports, set := make(map[string]string), token.NewFileSet()
	config := types.Config{Importer: importer.ForCompiler(set, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})}
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); { // a package follows its imports
		var p struct {
			ImportPath, Dir, Export string
			GoFiles, Imports        []string
		}
		if err := list.Decode(&p); err != nil {
			t.Fatal(err)
		}
		exports[p.ImportPath] = p.Export
		if !slices.Contains(p.Imports, catalogPackage) && !slices.Contains(p.Imports, module+"internal/routing/router") {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(set, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		info := &types.Info{Selections: make(map[*ast.SelectorExpr]*types.Selection)}
		if _, err := config.Check(p.ImportPath, set, files, info); err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			for _, d := range file.Decls {
				if f, is := d.(*ast.FuncDecl); is {
					visit(filepath.Base(p.ImportPath), f, info)
				}
			}
		}
	}
}
