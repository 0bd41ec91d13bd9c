package group_test

import (
	"context"
	"fmt"
	"log"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

// A blog finds its articles by any of their tags. The query leaves out drafts and the newest article, and returns the next two.
func ExampleMultiIndex() {
	type Blog struct{}
	type Article struct {
		ID    int
		Tags  []string
		Draft bool
	}
	blogs := group.DefineObject("blog", func() *Blog { return new(Blog) })
	articles := group.Table(blogs, "articles", func(a Article) int { return a.ID })
	byTag := group.MultiIndex(articles, "tag", func(a Article) []string { return a.Tags })
	save := group.CommandWithMeta(blogs, "save", func(m group.Meta, _ *Blog, a Article) (group.None, error) {
		return group.None{}, articles.In(m).Put(a)
	})
	older := group.QueryWithMeta(blogs, "older", func(m group.Meta, _ *Blog, tag string) (ids []int, err error) {
		published := byTag.In(m).Only(tag).Filter(func(a Article) bool { return !a.Draft })
		for a, err := range published.Reverse().Skip(1).Take(2).All() {
			if err != nil {
				return nil, err
			}
			ids = append(ids, a.ID)
		}
		return ids, nil
	})

	ctx := context.Background()
	node := grouptest.New(t, blogs) // in a program, this is a node or a client
	for id := 1; id <= 5; id++ {
		if _, err := save.Call(ctx, node, "blog/ann", Article{ID: id, Tags: []string{"go", "raft"}, Draft: id == 3}); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(older.Call(ctx, node, "blog/ann", "raft"))
	// Output:
	// [4 2] <nil>
}
