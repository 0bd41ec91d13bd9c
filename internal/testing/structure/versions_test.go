package structure

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mayCompareVersions are the files that decide what a cluster version allows, and when a group's version rises.
var mayCompareVersions = []string{"internal/base/feature/feature.go", "internal/replica/engine/rules.go"}

// rigs are the directories with code for tests, which may treat versions as numbers.
var rigs = []string{"internal/testing", "cmd/fleetsim", "cmd/fleetchaos", "cmd/fleetbench", "testdata"}

func TestOnlyPackageFeatureComparesClusterVersions(t *testing.T) {
	const root = "../../../"
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		name := strings.TrimPrefix(filepath.ToSlash(path), root)
		if slices.Contains(rigs, name) {
			return fs.SkipDir
		}
		isProduct := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
		if err != nil || !isProduct || slices.Contains(mayCompareVersions, name) {
			return err
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, at := range versionComparisons(file) {
			t.Errorf("%s:%d compares a cluster version: ask for a feature by name, as in feature.Tables.In(rules)", name, set.Position(at).Line)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestComparisonsOfVersionsAreFound(t *testing.T) {
	for code, want := range map[string]int{
		"_ = meta.Rules < 3":                               1,
		"_ = 4 <= int(v.RulesOf(g))":                       1,
		"_ = n != (feature.Newest - 1)":                    1,
		"_ = n >= feature.Tables.Since()":                  1,
		"known := min(5, s.KnownRules()); _ = known > n":   1,
		"v := feature.Version(n); _ = v == 4":              1,
		"switch rules { case 3: }":                         1,
		"_ = m.nextRules() > 0":                            0,
		"err := m.checkRules(); _ = err != nil":            0,
		"_ = s.Rules != published.Load()":                  0,
		"_ = s.Rules == 0":                                 0,
		"_ = len(alerts.Rules) > 1":                        0,
		"_ = feature.Tables.In(s.Rules) != other":          0,
		"switch { case feature.Tables.In(meta.Rules): }":   0,
		"c, err := codec.Under(rules).New(); _ = c != err": 0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(versionComparisons(file)); got != want {
			t.Errorf("%s: found %d comparisons, want %d", code, got, want)
		}
	}
}

// versionComparisons finds comparisons of a cluster version, and switches on one. It allows a test for 0, which stands for "not known".
func versionComparisons(file *ast.File) (found []token.Pos) {
	for _, declaration := range file.Decls {
		locals := make(versionVariables)
		ast.Inspect(declaration, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.AssignStmt:
				locals.note(n)
			case *ast.SwitchStmt:
				if locals.isVersion(n.Tag) {
					found = append(found, n.Pos())
				}
			case *ast.BinaryExpr:
				if compares(n) && (locals.isVersion(n.X) || locals.isVersion(n.Y)) {
					found = append(found, n.Pos())
				}
			}
			return true
		})
	}
	return found
}

func compares(e *ast.BinaryExpr) bool {
	if literal, is := e.Y.(*ast.BasicLit); is && literal.Value == "0" {
		return false
	}
	if e.Op == token.EQL || e.Op == token.NEQ { // between two variables, it only notices that a version has changed
		return namesAVersion(e.X) || namesAVersion(e.Y)
	}
	return slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, e.Op)
}

// namesAVersion reports whether an expression has a number, or something of package feature.
func namesAVersion(e ast.Expr) bool {
	for node := range ast.Preorder(e) {
		_, isLiteral := node.(*ast.BasicLit)
		if name, is := node.(*ast.Ident); isLiteral || is && isPackageFeature(name) {
			return true
		}
	}
	return false
}

var (
	versionName  = regexp.MustCompile(`^(rules|\w*Rules(Of)?|ClusterVersion)$`)
	featureValue = regexp.MustCompile(`^(First|Release\d+|Newest|Version)$`)
	keepsValue   = regexp.MustCompile(`^(u?int\d*|byte|min|max)$`)
)

// versionVariables are the variables of a function that were assigned a cluster version.
type versionVariables map[string]bool

func (v versionVariables) note(s *ast.AssignStmt) {
	for i, value := range s.Rhs {
		if name, is := s.Lhs[i].(*ast.Ident); is && name.Name != "err" && v.isVersion(value) {
			v[name.Name] = true
		}
	}
}

// isVersion recognizes a cluster version by its name, also inside conversions and arithmetic.
func (v versionVariables) isVersion(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return v[e.Name] || versionName.MatchString(e.Name)
	case *ast.SelectorExpr:
		if e.Sel.Name == "Since" {
			inner, is := e.X.(*ast.SelectorExpr)
			return is && isPackageFeature(inner.X)
		}
		return versionName.MatchString(e.Sel.Name) || isPackageFeature(e.X) && featureValue.MatchString(e.Sel.Name)
	case *ast.BinaryExpr:
		return (e.Op == token.ADD || e.Op == token.SUB) && (v.isVersion(e.X) || v.isVersion(e.Y))
	case *ast.CallExpr:
		if name, is := e.Fun.(*ast.Ident); is && keepsValue.MatchString(name.Name) {
			return slices.ContainsFunc(e.Args, v.isVersion)
		}
		return v.isVersion(e.Fun)
	}
	return false
}

func isPackageFeature(e ast.Expr) bool {
	name, is := e.(*ast.Ident)
	return is && name.Name == "feature"
}
