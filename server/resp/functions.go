package resp

import (
	"strings"

	"github.com/raftkv/raftkv/server/script"
)

// maxCompiledLibraries bounds Scripts.libraries, in which replaced versions would pile up.
const maxCompiledLibraries = 256

// findFunction returns the function with a name, or an error reply.
func (h *host) findFunction(name string) (*script.Script, string) {
	const errNotFound = "ERR Function not found"
	name = strings.ToLower(name)
	if f, ok := h.s.functions[name]; ok && h.view.HasLibrary(f.source) {
		return f.script, ""
	}
	source, ok := h.view.LibraryOf(name)
	if !ok {
		return nil, errNotFound
	}
	lib := h.s.libraries[source]
	if lib == nil {
		var err error
		if lib, err = script.CompileLibrary([]byte(source)); err != nil {
			return nil, err.Error()
		}
		if h.s.libraries == nil || len(h.s.libraries) >= maxCompiledLibraries {
			h.s.libraries, h.s.functions = make(map[string]*script.Library), make(map[string]calledFunction)
		}
		h.s.libraries[source] = lib
	}
	for _, f := range lib.Functions {
		if strings.EqualFold(f.Name, name) {
			h.s.functions[strings.ToLower(f.Name)] = calledFunction{source, f.Script}
			return f.Script, ""
		}
	}
	return nil, errNotFound
}

// calledFunction is a result of findFunction. It is valid while its library's source is loaded.
type calledFunction struct {
	source string
	script *script.Script
}
