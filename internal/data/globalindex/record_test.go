package globalindex

import "testing"

func TestIndexesOfTwoTypesShareNoShard(t *testing.T) {
	l := &Layout{ID: 1}
	users, admins := Index{Type: "user", Shape: Shape{Name: "email"}}, Index{Type: "admin", Shape: Shape{Name: "email"}}
	if name := users.ShardName(l, 0); name == admins.ShardName(l, 0) {
		t.Errorf("both have the shard %s", name)
	}
}
