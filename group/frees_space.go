package group

// FreesSpace declares that a command makes the state smaller, as one that deletes something does, or is a step towards that. While full disks make a group refuse
// its other commands with [ErrOverloaded], it still accepts this one, if its encoding has at most 4 KiB and the reserve of the log is not
// used up. The group then writes its state again, which gives space back once the new state fits on the disk beside the old one.
//
// Call it in package variables. It panics for a query, or if a node already uses the type. It returns o.
func (o *Operation[S, A, R]) FreesSpace() *Operation[S, A, R] {
	o.core.declareFreesSpace()
	return o
}

func (o *operation) declareFreesSpace() {
	if o.info.Query {
		panic("group: query " + o.info.Name + " changes nothing, so it frees no space")
	}
	o.definition.mustBeOpen()
	o.frees = true
}

// spaceFreer is a [Type] that knows which of its commands make the state smaller.
type spaceFreer interface {
	FreesSpace(command []byte) bool
}

// FreesSpace reports whether an encoded command is of an operation that was declared with [Operation.FreesSpace]. Nodes call it. Any
// other [Type] may have this method too.
func (d *Definition[S]) FreesSpace(command []byte) bool { return d.core.freesSpace(command) }

func (d *definition) freesSpace(command []byte) bool {
	name, _, err := splitOperation(command)
	o := d.operations[string(name)]
	return err == nil && o != nil && o.frees
}

func (t hookedType) FreesSpace(command []byte) bool {
	inner, ok := t.Type.(spaceFreer)
	return ok && inner.FreesSpace(command)
}
