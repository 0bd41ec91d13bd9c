package documents

// referencePages are the reference pages, the upgrade pages and the changelog.
var referencePages = part{
	machines: map[string][]page{
		"reference": {
			{path: "docs/operations/upgrading.md", start: "nodes a b c; settled a b c"},
			{path: "docs/operations/older-releases.md"},
			{path: "docs/reference/guarantees.md"},
			{path: "docs/reference/limits.md"},
		},
	},
	notRun: map[string][]string{
		"only names a command": {
			"fleetctl group add", "fleetctl group recover", "fleetctl group show", "fleetctl node check",
			"fleetctl node drain", "go mod tidy",
		},
	},
	elsewhere: []string{"CHANGELOG.md"}, // it names commands, and tells nobody to run them
}
