package tenure_test

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tenure"
)

var modulePath = reflect.TypeOf((*tenure.Store)(nil)).Elem().PkgPath()

// With TENURE_RECORD=FOLDER, this test first writes the current listing into that folder.
func TestTheReleasedAPIRemains(t *testing.T) {
	pkg, err := importer.ForCompiler(token.NewFileSet(), "source", nil).Import(modulePath)
	if err != nil {
		t.Fatal(err)
	}
	current := listAPI(pkg)
	if folder := os.Getenv("TENURE_RECORD"); folder != "" {
		text := strings.Join(current, "\n") + "\n"
		if err := os.WriteFile(filepath.Join(folder, "go.txt"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	files, _ := filepath.Glob("../tests/released/*/go.txt")
	if len(files) == 0 {
		t.Fatal("no release has go.txt")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
			if !slices.Contains(current, line) {
				t.Errorf("%s: removed or changed: %s", file, line)
			}
		}
	}
}

// listAPI returns one line for each fact about an exported name. A compatible change only adds lines.
func listAPI(pkg *types.Package) (lines []string) {
	for _, name := range pkg.Scope().Names() {
		if !token.IsExported(name) {
			continue
		}
		var facts []string
		switch object := pkg.Scope().Lookup(name).(type) {
		case *types.Const:
			facts = []string{fmt.Sprintf("const %s = %s", typeText(object.Type()), object.Val().ExactString())}
		case *types.Var:
			facts = []string{"var " + typeText(object.Type())}
		case *types.TypeName:
			facts = append(typeFacts(object.Type()), methodFacts(object.Type())...)
			facts = append(facts, interfaceFacts(object.Type(), pkg.Scope())...)
		default:
			facts = []string{typeText(object.Type())}
		}
		for _, fact := range facts {
			lines = append(lines, name+": "+fact)
		}
	}
	return lines
}

func typeFacts(named types.Type) (facts []string) {
	switch underlying := named.Underlying().(type) {
	case *types.Struct:
		facts = append(facts, "type struct")
		for i := 0; i < underlying.NumFields(); i++ {
			if field := underlying.Field(i); field.Exported() {
				facts = append(facts, fmt.Sprintf("field %s %s", field.Name(), typeText(field.Type())))
			}
		}
	case *types.Interface:
		facts = append(facts, "type interface")
		// An interface that other packages can implement may not gain a method.
		var exported []string
		for i := 0; i < underlying.NumMethods(); i++ {
			if method := underlying.Method(i); method.Exported() {
				exported = append(exported, method.Name())
			}
		}
		if len(exported) == underlying.NumMethods() {
			facts = append(facts, fmt.Sprint("requires ", exported))
		}
	default:
		facts = append(facts, "type "+typeText(underlying))
	}
	if types.Comparable(named) {
		facts = append(facts, "comparable")
	}
	return facts
}

func methodFacts(named types.Type) (facts []string) {
	for _, receiver := range []types.Type{named, types.NewPointer(named)} {
		methods := types.NewMethodSet(receiver)
		for i := 0; i < methods.Len(); i++ {
			if method := methods.At(i).Obj(); method.Exported() {
				facts = append(facts, fmt.Sprintf("(%s).%s %s", typeText(receiver), method.Name(), typeText(method.Type())))
			}
		}
	}
	return facts
}

// interfaceFacts names the package's interfaces that a type implements, perhaps with unexported methods.
func interfaceFacts(named types.Type, scope *types.Scope) (facts []string) {
	for _, name := range scope.Names() {
		other, isType := scope.Lookup(name).(*types.TypeName)
		if isType && other.Exported() && other.Type() != named && types.AssignableTo(named, other.Type()) {
			facts = append(facts, "implements "+name)
		}
	}
	return facts
}

// typeText prints a type without the names of parameters, which callers cannot depend on.
func typeText(of types.Type) string {
	signature, isFunc := of.(*types.Signature)
	if !isFunc {
		return types.TypeString(of, qualifier)
	}
	list := func(tuple *types.Tuple, variadic bool) string {
		parts := make([]string, tuple.Len())
		for i := range parts {
			parts[i] = typeText(tuple.At(i).Type())
			if variadic && i == len(parts)-1 {
				parts[i] = "..." + strings.TrimPrefix(parts[i], "[]")
			}
		}
		return strings.Join(parts, ", ")
	}
	return fmt.Sprintf("func(%s) (%s)", list(signature.Params(), signature.Variadic()), list(signature.Results(), false))
}

// qualifier names this package as the listings do, whatever the module's path is.
func qualifier(pkg *types.Package) string {
	if pkg.Path() == modulePath {
		return pkg.Name()
	}
	return pkg.Path()
}
