package functions

// mixed has random calls of all kinds on a few objects and keys.
func (g *generator) mixed() {
	g.createMost(g.objects)
	for k := range key(g.keys) {
		if g.chance(50) {
			g.prepare(insert(g.anyObject(), k+1))
		}
	}
	// Each round leaves out some kinds of operations, so that the others meet more often.
	kinds := []func() op{g.counterOp}
	for _, kind := range []func() op{g.keyOp, g.keyOp, g.lookupOp, g.postOp, g.lifeOp} {
		if g.chance(60) {
			kinds = append(kinds, kind)
		}
	}
	if g.chance(30) {
		kinds = append(kinds, g.manualOp)
		g.addManualObjects()
	}
	anyOp := func() op { return pick(g.Rand, kinds...)() }
	moves := g.chance(40)
	g.addCallers(2+g.IntN(4), 5, func() call {
		switch kind := g.IntN(100); {
		case kind < 40:
			return g.anyFunction(anyOp)
		case kind < 50:
			return g.anyTransaction()
		case kind < 60 && moves:
			return g.anyMove()
		case kind < 65:
			return single(op{verb: survey, object: g.anyObject()})
		}
		return single(anyOp())
	})
}

func (g *generator) counterOp() op { return g.counterOpOn(g.anyObject()) }
func (g *generator) manualOp() op  { return g.counterOpOn(firstManual + object(g.IntN(2))) }
func (g *generator) lookupOp() op  { return find(g.anyKey()) }
func (g *generator) postOp() op    { return g.post(g.anyObject()) }
func (g *generator) lifeOp() op    { return pick(g.Rand, end, get)(g.anyObject()) }

func (g *generator) counterOpOn(o object) op { return pick(g.Rand, get(o), add(o, 1), add(o, -1)) }

func (g *generator) someKeys() (keys []key) {
	for _, k := range g.Perm(g.keys)[:pick(g.Rand, 1, 1, 2, g.keys)] {
		keys = append(keys, key(1+k))
	}
	return keys
}

func (g *generator) keyOp() op {
	c := change{Add: pick(g.Rand, 0, 0, 0, 0, 1, -1)}
	if g.chance(50) {
		c.Delete, c.Strict = g.someKeys(), g.chance(20)
	}
	if c.Delete == nil || g.chance(25) {
		c.Insert, c.Swallow = g.someKeys(), g.chance(40)
	}
	return command(g.anyObject(), c)
}

// addManualObjects lets two objects come and go, so that others get ErrNoGroup before and afterward.
func (g *generator) addManualObjects() {
	for o := firstManual; o < firstManual+2; o++ {
		life := []call{single(op{verb: create, object: o}), single(add(o, 1)), single(end(o))}
		life[0].delay, life[2].delay = g.trips(30), g.trips(40)
		g.addCaller(life...)
	}
}

func (g *generator) anyFunction(anyOp func() op) call {
	ops := make([]op, 1+g.IntN(5))
	readOnly := g.chance(20)
	for i := range ops {
		o := anyOp()
		for readOnly && o.writes() {
			o = anyOp()
		}
		next := pick(g.Rand, skipNext, skipNext, commit, giveUp)
		ops[i] = pick(g.Rand, o, o, o.then(next), o.otherwise(next))
	}
	return atomically(ops...)
}

// anyTransaction has at most one step with keys, because the steps of different objects have no order.
func (g *generator) anyTransaction() call {
	ops := []op{g.counterOp(), g.keyOp(), pick(g.Rand, g.counterOp, g.postOp)()}
	return listed(ops[g.IntN(2):]...)
}

func listedSwap(a object, k key, b object, l key) call {
	return listed(remove(a, k), remove(b, l), insert(a, l), insert(b, k))
}

// anyMove moves a key, or swaps two. A function looks up their owners, and a listed transaction guesses them.
func (g *generator) anyMove() call {
	a, b, k := g.anyObject(), g.anyObject(), g.anyKey()
	l := 1 + k%key(g.keys)
	return pick(g.Rand,
		listed(remove(a, k), insert(b, k)),
		listedSwap(a, k, b, l),
		atomically(remove(a, k).otherwise(giveUp), find(k), insert(b, k).otherwise(giveUp), find(k)),
		atomically(find(k).otherwise(commit), remove(0, k).atOwnerOf(k), insert(b, k).otherwise(giveUp)),
		atomically(find(k).otherwise(commit), find(l).otherwise(commit), remove(0, k).atOwnerOf(k), remove(0, l).atOwnerOf(l),
			insert(0, l).atOwnerOf(k).otherwise(giveUp), insert(0, k).atOwnerOf(l).otherwise(giveUp)),
	)
}
