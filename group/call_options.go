package group

// CallOptions returns the options that the type's operations add to each call. A node needs them for calls from package client.
func (d *typedDefinition[S]) CallOptions() []CallOption { return d.typed }
