// Package kubernetes tests deploy/kubernetes with the real API server, controllers and scheduler. The test takes the
// place of the kubelets, and runs a fleetd process for each pod. It has the build tag "kubernetes", and needs the
// control plane that .ci/kubernetes starts.
package kubernetes
