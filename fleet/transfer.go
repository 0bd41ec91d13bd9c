package fleet

import "context"

// TransferLeader transfers the leadership of a group to its member on a node, by name or id. It returns when that
// member leads. The node is then the preferred leader, so the leadership stays there, unless the fleet moves it to
// balance its leaders. It is refused if the group should be led elsewhere, see [group.Placement].
func (n *Node) TransferLeader(ctx context.Context, name, to string) error {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	node, err := n.findNode(ctx, to)
	if err == nil {
		err = n.control.Balancing.TransferLeader(ctx, name, node)
	}
	return failed(err, "transfer group %q to node %q", name, to)
}

// findNode finds a node by its name or id.
func (n *Node) findNode(ctx context.Context, node string) (NodeID, error) {
	if c := n.catalog.View(); c != nil {
		found, err := c.FindNode(node)
		return found.ID, err
	}
	d, err := n.NodeDetail(ctx, node)
	return d.ID, err
}
