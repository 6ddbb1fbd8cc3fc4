package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
)

// apidiff does not terminate on a generic method that returns its own type, such as Stream.Map: it visits the methods of the result,
// which has another Map with a new type parameter. Generic methods therefore get this prefix, which makes them unexported, and are
// compared as functions.
const hiddenPrefix = "_generic_"

// parseDeclarations parses a file, renames its generic methods, and replaces the function bodies, which use the original names.
func parseDeclarations(positions *token.FileSet, name string, text []byte) (*ast.File, error) {
	file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Body == nil {
			continue
		}
		f.Body.List = []ast.Stmt{&ast.ForStmt{For: f.Body.Lbrace, Body: &ast.BlockStmt{}}} // an endless loop needs no return statement
		if f.Recv != nil && f.Type.TypeParams != nil && f.Name.IsExported() {
			f.Name.Name = hiddenPrefix + f.Name.Name
		}
	}
	return file, nil
}

// declareGenericMethods adds a function with a name such as "Stream.Map" to p for each generic method of its types.
func declareGenericMethods(p *types.Package) {
	for _, typeName := range p.Scope().Names() {
		t, ok := p.Scope().Lookup(typeName).(*types.TypeName)
		if !ok {
			continue
		}
		for suffix, receiver := range map[string]types.Type{"": t.Type(), " on a pointer": types.NewPointer(t.Type())} {
			for method := range types.NewMethodSet(receiver).Methods() {
				if name, ok := strings.CutPrefix(method.Obj().Name(), hiddenPrefix); ok {
					p.Scope().Insert(types.NewVar(token.NoPos, p, typeName+"."+name+suffix, method.Obj().Type()))
				}
			}
		}
	}
}
