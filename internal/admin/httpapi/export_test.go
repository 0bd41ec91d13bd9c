package httpapi

import "strings"

// MaxStreams is how many requests a connection of HTTP/2 carries at a time.
const MaxStreams = maxStreams

// Routes returns all routes of the API, without the files of the console.
func (s *Server) Routes() []string {
	var all []string
	for pattern, p := range s.paths() {
		if pattern == "/{$}" || strings.HasPrefix(pattern, "/console/") {
			continue
		}
		for method := range p.methods {
			all = append(all, method+" "+pattern)
		}
	}
	return all
}
