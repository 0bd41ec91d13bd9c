//go:build kubernetes

package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const manifest = "../../../deploy/kubernetes/fleetd.yaml"

// installation is a fleet whose counters have all been incremented the same number of times.
type installation struct {
	*cluster
	count int
}

const counters = 8

// The steps build on each other. After each one, every counter must accept a write, and have all earlier ones.
func TestLifeOfAnInstallation(t *testing.T) {
	f := &installation{cluster: newCluster(t)}
	for _, step := range []func(){
		f.firstStart, f.upgradeWithAPodDown, f.evictions, f.deadMachine, f.badImage, f.coldStart,
		f.lostVolume, f.scaleOutAndIn, f.reinstall,
	} {
		step()
		f.write()
	}
	f.lostAllVolumes()
}

func (f *installation) write() {
	f.t.Helper()
	f.count++
	for i := range counters {
		if got := f.fleetctl("call", fmt.Sprint("c", i), "add", "1"); got != fmt.Sprint(f.count) {
			f.t.Fatalf("counter %d is %s, want %d", i, got, f.count)
		}
	}
}

// apply shortens minReadySeconds, so that only the probe keeps the rollouts safe.
func (f *installation) apply() {
	f.kubectl("apply", "-f", manifest)
	f.kubectl("patch", "statefulset", "fleetd", "-p", `{"spec": {"minReadySeconds": 2}}`)
}

func (f *installation) setImage(image string) {
	f.kubectl("set", "image", "statefulset/fleetd", "fleetd="+image)
}

func (f *installation) scale(n int) {
	f.kubectl("scale", "statefulset/fleetd", fmt.Sprint("--replicas=", n))
}

func (f *installation) awaitNoPods() {
	f.minReady = 0
	f.await("all pods are gone", func() bool { return len(f.containers) == 0 })
}

// crash keeps a pod down until f.down is reset.
func (f *installation) crash(name string) {
	f.down = []string{name}
	f.containers[name].kill()
	f.await("the disruption budget is used up", func() bool {
		return !f.containers[name].ready &&
			f.kubectl("get", "pdb", "fleetd", "-o", "jsonpath={.status.disruptionsAllowed}") == "0"
	})
}

func (f *installation) firstStart() {
	f.addMachines("a", "b")
	f.apply()
	f.awaitReady(2, "fleetd")
	f.await("the third pod waits for a machine", func() bool {
		return strings.Contains(f.kubectl("get", "pods", "-o", "jsonpath={..message}"), "anti-affinity")
	})
	f.addMachines("c")
	f.awaitReady(3, "fleetd")
	f.kubectl("create", "configmap", "fleetd", "--from-literal=FLEET_JOIN_ONLY=true")
	for i := range counters {
		f.fleetctl("group", "add", fmt.Sprint("c", i), "--type", "counter")
	}
	f.minReady = 2
}

func (f *installation) upgradeWithAPodDown() {
	f.crash("fleetd-0")
	f.setImage("fleetd:2")
	f.awaitEvent("fleetd", "could cost groups their quorum")
	f.kubectl("delete", "pod", "fleetd-0", "--wait=false") // for a moment, no pod that exists is unready
	f.idle(4)
	f.write()
	f.down = nil
	f.awaitReady(3, "fleetd:2")
}

func (f *installation) evictions() {
	f.down = []string{"fleetd-0"}
	f.await("fleetd-0 is evicted", func() bool { return f.evict("fleetd-0") })
	f.idle(3)
	f.write()
	f.idle(7) // the groups fall asleep
	f.down = nil
	f.await("fleetd-2 is evicted", func() bool { return f.evict("fleetd-2") })
	f.fleetctl("node", "check", "fleetd-2") // its kubelet has not stopped it yet
	f.awaitReady(3, "fleetd:2")
}

// Kubernetes marks a pod before it takes it off a machine, and then deletes it just as a rolling update does.
func (f *installation) deadMachine() {
	f.crash("fleetd-0")
	for _, c := range []struct {
		marked  string
		deleted bool
	}{{"True", true}, {"False", false}} {
		const mark = `{"status": {"conditions": [{"type": "DisruptionTarget", "status": %q}]}}`
		f.must("PATCH", pods+"/fleetd-2/status", fmt.Sprintf(mark, c.marked), nil)
		if ok, answer := f.request("DELETE", pods+"/fleetd-2?dryRun=All", "", nil); ok != c.deleted {
			f.t.Fatalf("deleting a pod whose mark is %s: %s", c.marked, answer)
		}
	}
	f.down = nil
	f.awaitReady(3, "fleetd:2")
}

func (f *installation) badImage() {
	f.setImage(isolatedImage)
	f.awaitReady(2, "fleetd:2")
	f.idle(15)
	f.write()
	f.setImage("fleetd:2")
	f.awaitReady(3, "fleetd:2")
}

// Any majority of the pods must be enough, also one without the first pod.
func (f *installation) coldStart() {
	f.scale(0)
	f.awaitNoPods()
	f.down = []string{"fleetd-0"}
	f.scale(3)
	f.awaitReady(2, "fleetd:2")
	f.write()
	f.down, f.minReady = nil, 2
	f.awaitReady(3, "fleetd:2")
}

func (f *installation) lostVolume() {
	id := regexp.MustCompile(`"id": ?"(\w+)"`).FindStringSubmatch(f.fleetctl("node", "show", "fleetd-0", "-o", "json"))[1]
	f.crash("fleetd-0")
	f.check(os.RemoveAll(filepath.Join(f.dir, "fleetd-0")))
	f.down = nil
	f.await("the empty node has joined", func() bool { return strings.Contains(f.fleetctl("status"), "fleetd-0@") })
	f.idle(5)
	if f.evict("fleetd-2") {
		f.t.Fatal("a second pod was evicted before the lost replicas were replaced")
	}
	f.fleetctl("node", "forget", id, "--yes")
	f.awaitReady(3, "fleetd:2")
	f.fleetctl("node", "check", "fleetd-2")
}

func (f *installation) scaleOutAndIn() {
	f.addMachines("d", "e")
	f.scale(maxPods)
	f.awaitReady(maxPods, "fleetd:2")
	f.fleetctl("node", "drain", "fleetd-4")
	f.fleetctl("node", "drain", "fleetd-3")
	f.idle(5)
	f.await("a drained pod is evicted", func() bool { return f.evict("fleetd-4") })
	f.awaitReady(maxPods, "fleetd:2")
	f.scale(3)
	f.await("the drained pods are gone", func() bool { return len(f.containers) == 3 })
}

// The policies must not block an uninstall, and must work again after they were deleted.
func (f *installation) reinstall() {
	f.kubectl("delete", "-f", manifest)
	f.awaitNoPods()
	f.apply()
	f.awaitReady(3, "fleetd")
	f.minReady = 2
	f.crash("fleetd-0")
	f.kubectl("delete", "--raw", namespace+"/events")
	f.setImage("fleetd:3")
	f.awaitEvent("fleetd", "could cost groups their quorum")
}

func (f *installation) lostAllVolumes() {
	for name, p := range f.containers {
		p.kill()
		f.check(os.RemoveAll(filepath.Join(f.dir, name)))
	}
	f.down, f.minReady = nil, 0
	f.idle(15)
	if status := f.fleetctl("status"); !strings.Contains(status, "none yet") {
		f.t.Fatal("the empty pods have created a second fleet:\n", status)
	}
}
