package main

import (
	"cmp"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

const variablePrefix = "FLEET_"

// otherVariables belong to no setting, but fleetd or fleetctl reads them. The two programs often share an environment.
var otherVariables = []string{
	"FLEET_CONFIG", "FLEET_S3_INSTANCE_CREDENTIALS", "FLEET_ADDR", "FLEET_CA", "FLEET_TOKEN", "FLEET_TOKEN_FILE",
	"FLEET_EXPECT_FLEET",
}

// Kubernetes adds variables for each service of a namespace. They begin with FLEET_ if the service is named fleet or fleet-something.
// One of them is SERVICE_PORT=tcp://10.0.0.1:7900, which only its value tells from a mistake such as FLEET_ADMIN_PORT=7900.
var serviceVariable = regexp.MustCompile(
	`^\w+_(SERVICE_HOST=|SERVICE_PORT(_\w+)?=|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=|PORT=(tcp|udp|sctp)://)`)

// variableName ends before the first unusual character, since a line such as "FLEET_TOKEN: c2VjcmV0=" puts a secret into the name.
var variableName = regexp.MustCompile(`^[\w-]*`)

func knownVariables() []string {
	known := slices.Clone(otherVariables)
	new(settings).flags().VisitAll(func(f *pflag.Flag) { known = append(known, environmentName(f.Name)) })
	return known
}

// checkVariables returns a warning for each entry of the environment that seems to be meant for fleetd and has no effect. A warning
// never contains a value, which may be a secret.
func checkVariables(environ []string) (warnings []string) {
	known := knownVariables()
	for _, entry := range environ {
		whole, _, _ := strings.Cut(entry, "=")
		if runtime.GOOS == "windows" { // names are case-insensitive there
			whole = strings.ToUpper(whole)
		}
		if slices.Contains(known, whole) || serviceVariable.MatchString(entry) {
			continue
		}
		name := variableName.FindString(strings.TrimLeft(whole, " \t\ufeff"))
		meant := strings.Replace(strings.ToUpper(strings.ReplaceAll(name, "-", "_")), "FLEETD_", variablePrefix, 1)
		if !strings.HasPrefix(name, variablePrefix) && !slices.Contains(known, meant) {
			continue
		}
		advice := "fleetd run --help lists the settings"
		if closest := closestVariable(meant, known); closest == name {
			advice = "its name has extra characters, such as a space"
		} else if closest != "" {
			advice = "did you mean " + closest + "?"
		}
		warnings = append(warnings, "the environment variable "+name+" is unknown and has no effect: "+advice)
	}
	slices.Sort(warnings)
	return warnings
}

// closestVariable returns the known name that is a few typos away, or else one that has the same words with others added or left out.
// It returns "" if there is none.
func closestVariable(name string, known []string) string {
	nearest := func(candidates []string) string {
		return slices.MinFunc(candidates, func(a, b string) int { return cmp.Compare(editDistance(name, a), editDistance(name, b)) })
	}
	if best := nearest(known); editDistance(name, best) <= max(1, (len(name)-len(variablePrefix))/4) {
		return best
	}
	related := slices.DeleteFunc(slices.Clone(known), func(k string) bool { return !hasWordsOf(name, k) && !hasWordsOf(k, name) })
	if len(related) == 0 {
		return ""
	}
	return nearest(related)
}

func hasWordsOf(name, other string) bool {
	name, other = strings.TrimPrefix(name, variablePrefix), strings.TrimPrefix(other, variablePrefix)
	words := strings.Split(name, "_")
	return !slices.ContainsFunc(strings.Split(other, "_"), func(word string) bool { return !slices.Contains(words, word) })
}

// editDistance counts the insertions, deletions, replacements and swaps of adjacent bytes that turn a into b.
func editDistance(a, b string) int {
	beforeLast, last, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			row[j] = min(last[j], row[j-1], last[j-1]) + 1
			if a[i-1] == b[j-1] {
				row[j] = last[j-1]
			} else if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], beforeLast[j-2]+1)
			}
		}
		beforeLast, last, row = last, row, beforeLast
	}
	return last[len(b)]
}
