package typedef

import (
	"context"
	"time"
)

// An Attempt is a group.Attempt.
type Attempt struct {
	Number int
	Age    time.Duration
}

type attemptKey struct{}

// WithAttempt returns the context for one call of an action.
func WithAttempt(ctx context.Context, a Attempt) context.Context {
	return context.WithValue(ctx, attemptKey{}, a)
}

// AttemptOf returns what WithAttempt got, or zero.
func AttemptOf(ctx context.Context) Attempt {
	a, _ := ctx.Value(attemptKey{}).(Attempt)
	return a
}

// GiveUp is the error of an action that asks its group to run a command in place of the effect.
type GiveUp struct {
	Type    string // that has the command
	Command []byte
	// Finished says that the action has succeeded. That changes only the text.
	Finished bool
}

func (g *GiveUp) Error() string {
	if g.Finished {
		return "finish with " + Operation(g.Command)
	}
	return "give up into " + Operation(g.Command)
}

type groupKey struct{}

// WithGroup returns the context for an effect of the group with a name. After a restore, that may not be the name under which the effect began.
func WithGroup(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, groupKey{}, name)
}

// GroupOf returns what WithGroup got, or "".
func GroupOf(ctx context.Context) string {
	name, _ := ctx.Value(groupKey{}).(string)
	return name
}

type effectKey struct{}

// WithEffectKey returns the context for an effect that a command has started with a key.
func WithEffectKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, effectKey{}, key)
}

// EffectKeyOf returns what WithEffectKey got, or "".
func EffectKeyOf(ctx context.Context) string {
	key, _ := ctx.Value(effectKey{}).(string)
	return key
}
