package fleet

import (
	"cmp"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/logformat"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/node/machine"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/admission"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Config configures a node. All fields are optional, except that either DataDir or InMemory must be set.
type Config struct {
	// DataDir is the folder with the node's identity, log and snapshots. A node with another folder is another node.
	// The folder is created if it is missing. Only one process can use it at a time. Set either DataDir or InMemory.
	DataDir string
	// Restored is for one case only: after a disaster, the folders of all nodes were set back to backups. The nodes
	// then refuse each other, because each one remembers a newer state of the others. To make them accept each other,
	// give all nodes the same text, which must never have been used before, for example the date. It has an effect only
	// the first time that a folder sees it. Everything that was acknowledged after the backups is lost, and more if the
	// backups were not made at the same time. At most 64 bytes.
	Restored string
	// InMemory keeps all data in memory. After a restart the process is a new node, and data that only stopped nodes
	// had is lost.
	InMemory bool
	// LeaveOnShutdown is for machines whose disks go away with them. [Node.Shutdown] then moves all replicas away at full
	// speed, also while balancing is paused, and removes the node from the fleet. If that is not complete when its context
	// ends, it returns [ErrStillNeeded]. [Node.Close] is not affected. By default, a node that stops is expected to return
	// with its data directory.
	LeaveOnShutdown bool

	// Name is the name of the node for operators. Default: the host's name. It should be unique in the fleet: nodes with the same name are
	// shown with the first digits of their IDs, such as host@7be4.
	Name string
	// Types are the types of the groups that this node can host. Nodes may differ: each gets only groups of the types that it has.
	Types []group.Type

	// Join lists gossip addresses of the fleet, host:port. Give all nodes the same list. It names the nodes that may
	// create the fleet; three or five are enough. Fresh nodes, which have an empty data folder, create a fleet together
	// once more than half of the listed addresses belong to fresh nodes that answer. A node whose own address is not
	// listed only joins. Names are resolved whenever they are needed.
	//
	// Without a list, a fresh node creates a fleet alone.
	//
	// If Gossip has a fixed port, a fresh node first listens for 5 s, or 2 s with Local. If a fleet misses a node at
	// this address, the fleet contacts it in this time, and the node joins that fleet. So a node that lost its data
	// does not create a second fleet. It listens 5 s longer if the list has host names. See also FleetName and JoinOnly.
	//
	// Once a node is in a fleet, it also finds the others by the addresses in its data folder.
	Join []string
	// FleetName is the name of the fleet that this node belongs to, such as "shop-prod": up to 64 ASCII letters, digits,
	// dots, hyphens and underscores. Give all nodes of a fleet the same name, and each fleet its own. A fresh node with a
	// name joins only a fleet with that name, and creates one only with nodes that have it too. Otherwise [Node.Activate]
	// waits, and fails with [ErrNoFleet] and the reason when its context ends. Default: no name, and the node does not
	// check the name of the fleet that it joins.
	//
	// To name an existing fleet, restart its nodes with the name, one at a time. Once all have it, they store it, and
	// [Open] fails with any other name. A start without a name removes the stored one.
	FleetName string
	// JoinOnly keeps a fresh node from creating a fleet, alone or with others: [Node.Activate] waits until it finds one.
	// Set it on all nodes once the fleet exists, so that new machines that cannot reach the fleet never start a second,
	// empty one. It has no effect on a node that is already in a fleet.
	JoinOnly bool

	// Gossip is where gossip listens, host:port, UDP and TCP. Default 127.0.0.1:0.
	// Beyond loopback it needs Keys, and Listen needs TLS, unless Insecure is set.
	Gossip string
	// Listen is where the node accepts connections from other nodes, host:port. Default 127.0.0.1:0.
	Listen string
	// AdvertiseGossip and AdvertiseListen are the addresses that other nodes use, if they differ from Gossip and
	// Listen, for example behind NAT. Port 0 stands for the bound port. By default, a node that gossips on 0.0.0.0
	// announces a private address of the machine. A node that listens on 0.0.0.0 or [::] announces the host of its
	// gossip address.
	AdvertiseGossip, AdvertiseListen string
	// Insecure lets the node listen beyond loopback without TLS or without Keys. Then anyone who can reach its
	// addresses can act as a node, and read and change everything.
	Insecure bool
	// Admin is where the admin HTTP API listens, host:port. If it is empty, there is no admin API. Beyond loopback the
	// API needs AdminToken, or an AdminTLS that requires client certificates. AdminTLSFiles can be set instead of
	// AdminTLS. If it has a CA, clients need a certificate that this CA has signed.
	//
	// AdminToken is one token that allows everything, or a line NAME ROLE TOKEN for each caller. The role read sees the fleet, and the keys
	// of the timers and effects of groups, but not their states; call:TYPE,TYPE may also call groups of these types; state, or state:TYPE,TYPE,
	// may also see the states of groups and query them, but run no commands; edit, or edit:TYPE,TYPE, may also edit and import rows
	// and states; all may do everything. Changes are logged with the name.
	// After the token, prefix=TEXT limits it to the groups whose names begin so, and rate=N to N calls a second at this node.
	Admin         string
	AdminToken    string
	AdminTLS      *tls.Config
	AdminTLSFiles TLSFiles
	// AdminHosts are host names or IP addresses, without ports, that requests to the admin API may name beside localhost, such as that of a proxy.
	// Others get the status 421. It only matters without AdminToken and client certificates, so everybody who reaches the proxy may do everything.
	AdminHosts []string
	// AdminMaxWatches is how many watches and waiting commands the admin API holds at a time. It refuses more as overloaded; the console
	// does not count. One group, or one of several tokens, gets three quarters of them. Each takes a connection, so the node lowers the number to
	// what the process's limit of open files allows, and logs that. Default 10 000.
	AdminMaxWatches int
	// AdminProfiles adds /debug/pprof/ to the admin API. GroupMetrics adds metrics for each group, which can be very
	// many. Both are off by default.
	AdminProfiles, GroupMetrics bool
	// Registerer registers the metrics of the node and its fleet, also without Admin: for a program with its own /metrics. Two nodes in one
	// process need one each, for example from prometheus.WrapRegistererWith. By default, only the admin API shows the metrics, with those of the
	// Go runtime and the process.
	Registerer prometheus.Registerer

	// TLSFiles secure the connections between nodes, in both directions. Set them on all nodes or on none. Nodes refuse
	// a node without a certificate that the CA has signed.
	//
	// A certificate must name the host that other nodes connect to, and the node's Name. It must be valid for both
	// server and client authentication. So a node cannot act as another node, and a client cannot act as a node. Only
	// the names count: a renewed certificate may have a new key. To change the Name of a node, use a certificate with
	// the old and the new name for a while.
	TLSFiles TLSFiles
	// TLS can be set instead of TLSFiles. It needs RootCAs with the authority that signs the nodes' certificates. They
	// are used in both directions, unless ClientCAs is set. It also needs Certificates, or both GetCertificate and
	// GetClientCertificate, which can load renewed certificates. If the certificates do not name hosts, set ServerName
	// to a name that all of them have.
	TLS *tls.Config
	// SharedCertificate lets nodes use certificates that do not have their Name, for example the same one on all nodes.
	// Then anyone with such a certificate can act as any node. Set it on all nodes or on none.
	SharedCertificate bool
	// Keys encrypt gossip (16, 24 or 32 bytes each). The first one is used for sending. See Node.Reload for how to
	// change them while the fleet runs.
	Keys [][]byte

	// Labels are facts about this node, such as its kind of disk or the address of its own HTTP service. All nodes know them, see
	// [Node.Labels], and groups can require them, see [group.Placement]. To change them, restart the node. At most 16; keys and
	// values have up to 200 bytes. Placement rules also see the label "zone", which is always the zone of the node.
	Labels map[string]string
	// Weight is this node's share of members relative to others. Default 1.
	Weight int
	// MemberMemory is how many bytes of memory the groups on this node may use before some leave the memory earlier than after
	// [group.Config.UnloadAfter]: first those that sleep, then those that were not called for a moment. Their next call takes a few milliseconds
	// longer. If that does not keep up, calls of groups on disk are refused with [group.ErrOverloaded]. Groups that UnloadAfter keeps in memory
	// stay, also beyond this limit. So do leaders whose effects are running, and state machines and large objects with
	// pending effects or messages. Once those take far more than this limit, the calls that would add to them are
	// refused too.
	// For each group, the node counts 7 KiB, the decoded state, the pending effects, and the log since the last
	// snapshot. For a state that writes its own snapshots, it counts twice their size. The catalog and groups on disk
	// do not count.
	// Of large tables, only the last changes count. Once the node has any, their store takes up to a quarter of this memory, and what is left over
	// caches their rows.
	// While the live heap is above two thirds of GOMEMLIMIT, groups get less.
	//
	// The default is a quarter of what the process may use, by GOMEMLIMIT, the limits of its cgroup and the memory of the machine. With the
	// default, and if the program has set no GOMEMLIMIT, the node sets that to nine tenths of the limit of the cgroup.
	MemberMemory int64

	// CopyRate is how many bytes of large tables this node receives in a second at most, for all moves, repairs, recoveries and restores together.
	// 0 means 128 MiB. A rate below 1 MiB is an error.
	CopyRate int64
	// Defaults is the configuration of groups that are added through this node without one.
	Defaults group.Config

	// ScrubEvery is the time from the end of one scrub of the data folder to the next, see [Node.Scrub]. Restarts do not put it off.
	// Default 24 hours; negative: never by itself.
	ScrubEvery time.Duration

	// EraseEvery is the time from the beginning of one erase of the fleet to the next, see [Node.Erase]. Give all nodes the same: that of the
	// catalog's leader counts. Restarts do not put it off. Default, or negative: never by itself.
	EraseEvery time.Duration
	// EraseHistory makes each of these erases first drop the history of the objects whose names begin with EraseHistoryPrefix, see [Node.DropHistory].
	// If manual erases put these off, one of those drops it in each period. Default: history stays until it leaves its window.
	EraseHistory       bool
	EraseHistoryPrefix string

	// Backups makes this node back up the whole fleet regularly.
	Backups Backups

	// SnapshotOnClose is how long [Node.Close] may take snapshots of the state machines that have run commands since their last one, so that
	// the next build does not run these commands again. What is not saved by then stays in the log. Default 5 s; negative: no snapshots.
	SnapshotOnClose time.Duration

	// CallTimeout ends calls whose context has no deadline. Default 10 s. In [group.Atomically] it limits each call and
	// the commit, but not the whole transaction, so give that context a deadline.
	CallTimeout time.Duration
	// OverloadDelay is about how long calls take while the fleet is overloaded. The node then keeps only as many calls under way as the fleet
	// answers in that time, and at least 1024. It refuses others at once with [ErrOverloaded]. Default 250 ms; negative: it refuses none, and
	// they wait until their deadlines.
	OverloadDelay time.Duration
	// SlowCallThreshold is the duration from which a call counts as slow. The node logs a warning that says where the time went, at most once
	// a minute for each operation, and fleetctl top lists the slowest operations. Default 250 ms; negative: no call is reported.
	SlowCallThreshold time.Duration
	// PurgeAfter is how long a node must be gone before its members are replaced, and how long a move may make no
	// progress before it is taken back. Default 10 min. This and StabilizationWindow apply as long as nobody changes
	// the fleet's limits, see [Node.SetLimits].
	PurgeAfter time.Duration
	// StabilizationWindow is how long no node must come or go before members are moved for balance. If nodes keep
	// coming and going, moves start after ten times as long at the latest. A node that was gone gets new members after
	// one such window, or after 30 s if that is shorter. After a move for balance, a group does not move for balance
	// again for twenty times as long, but at most 10 min. Default 30 s, or 2 s with Local.
	StabilizationWindow time.Duration
	// Local shortens the timings of gossip, for nodes that share one machine or a
	// fast local network, as tests and demonstrations do.
	Local bool

	// Tracer traces the commands and queries of groups. Package fleetotel makes one for OpenTelemetry. Default: no tracing. A node
	// with a Tracer also records its part of the calls that other nodes trace.
	Tracer Tracer
	// Logger is where the node logs. Its handler must not block for long, because the node waits for it. Default:
	// warnings and errors go to standard error, in tests only errors. Package fleettest logs to the test instead.
	Logger *slog.Logger
	// SettingWarnings describe settings that the program was given and has ignored, such as a misspelled environment variable. While
	// the node runs, it reports them as the problem setting_ignored, which fleetctl doctor shows. Everybody who may see the status
	// sees them, so leave out secrets.
	SettingWarnings []string
}

// Backups says where a node writes regular backups of the whole fleet. Each node that has a folder does this, and each at another time:
// so the loss of a machine never takes the last backup, and the groups are read by one node at a time. Two or three nodes are enough.
type Backups struct {
	// Dir is the folder, which is created if it is missing. It should be on another volume than DataDir. Nodes can share it. If it is
	// empty and there is no Store, the node makes no backups.
	Dir string
	// Store takes the place of Dir. Package fleets3 has one for s3://bucket/prefix.
	Store view.BackupStore
	// Encrypter encrypts the regular backups, if it is set. See package fleetage.
	Encrypter view.BackupEncrypter
	// Continuous is the interval at which the fleet backs up what has changed, for example 10 s. It is from 100 ms to
	// 1 h, and 0 turns continuous backups off. Of the nodes that have it, one writes at a time, and another takes over
	// within a minute if that node dies. Give them all the same settings. See [Backups.OpenPoint] for how to restore.
	Continuous time.Duration
	// Window is how far back a continuous backup can restore the fleet. Default 24 h, at least 1 min.
	Window time.Duration
	// Every is the time between two full backups, at least 1 min. The default is 1 h, or none if Continuous is set.
	Every time.Duration
	// Keep is how many backups of this node the folder keeps. The newest one that lacks no group is kept in any case. Default 24.
	Keep int
	// Rate limits the bytes of states per second that all backups and restores through this node move, also those that are not regular.
	// Recoveries and restored archives share it. Default 100 MiB, at least 1 MiB. A negative value means no limit.
	Rate int64
}

// Tracer records what happens to calls. See package fleetotel.
type Tracer = tracing.Tracer

func (c Config) withDefaults() Config {
	str := func(s *string, v string) {
		if *s == "" {
			*s = v
		}
	}
	dur := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	if c.Name == "" {
		c.Name, _ = os.Hostname()
	}
	str(&c.Name, "node")
	str(&c.Gossip, "127.0.0.1:0")
	str(&c.Listen, "127.0.0.1:0")
	dur(&c.SnapshotOnClose, 5*time.Second)
	dur(&c.CallTimeout, 10*time.Second)
	dur(&c.OverloadDelay, admission.DefaultDelay)
	dur(&c.SlowCallThreshold, timing.DefaultThreshold)
	dur(&c.PurgeAfter, 10*time.Minute)
	if c.Backups.Continuous == 0 {
		dur(&c.Backups.Every, time.Hour)
	}
	c.Backups.Rate = cmp.Or(c.Backups.Rate, 100<<20)
	c.Backups.Keep = cmp.Or(c.Backups.Keep, 24)
	if c.Local {
		dur(&c.StabilizationWindow, 2*time.Second)
	}
	dur(&c.StabilizationWindow, 30*time.Second)
	if c.Weight == 0 {
		c.Weight = 1
	}
	if c.MemberMemory == 0 {
		c.MemberMemory = machine.DefaultMemberMemory(os.DirFS("/"))
		machine.LimitHeap(os.DirFS("/"))
	}
	if c.Logger == nil {
		level := zerolog.WarnLevel
		if flag.Lookup("test.v") != nil { // a test binary; testing.Testing would link that package into every program
			level = zerolog.ErrorLevel // tests stop nodes on purpose, and the others warn of it
		}
		out := zerolog.New(os.Stderr).Level(level).With().Timestamp().Logger()
		c.Logger = slog.New(logformat.Handler(zerolog.NewSlogHandler(out)))
	}
	return c
}

// Validate returns an error for the first field that is not valid, with its value and a remedy.
func (c Config) Validate() error {
	bad := func(field string, value any, remedy string) error {
		return fmt.Errorf("fleet: Config.%s is %v: %s", field, value, remedy)
	}
	if (c.DataDir == "") == !c.InMemory {
		return fmt.Errorf("fleet: Config.DataDir is %q and InMemory %v: "+
			"say where to keep data: set DataDir, or InMemory to keep nothing", c.DataDir, c.InMemory)
	}
	if len(c.Name) > 64 {
		return bad("Name", fmt.Sprintf("%d bytes long", len(c.Name)), "give at most 64")
	}
	if !validFleetName.MatchString(c.FleetName) {
		return bad("FleetName", strconv.Quote(c.FleetName), "give at most 64 letters, digits, dots, hyphens and underscores")
	}
	if len(c.Restored) > 64 {
		return bad("Restored", fmt.Sprintf("%d bytes long", len(c.Restored)), "give at most 64")
	}
	if c.Weight < 0 || c.Weight > 1000 {
		return bad("Weight", c.Weight, "give 1 to 1000")
	}
	for _, host := range c.AdminHosts {
		if err := httpapi.CheckHost(host); err != nil {
			return fmt.Errorf("fleet: Config.AdminHosts: %w", err)
		}
	}
	if c.AdminMaxWatches < 0 {
		return bad("AdminMaxWatches", c.AdminMaxWatches, "give 1 or more, or 0 for the default")
	}
	if c.CopyRate != 0 && c.CopyRate < 1<<20 {
		return bad("CopyRate", c.CopyRate, "give at least 1 MiB (1048576) a second, or 0 for the default")
	}
	if c.MemberMemory < 0 {
		return bad("MemberMemory", c.MemberMemory, "give a number of bytes, or 0 for the default")
	}
	if err := catalog.CheckNodeLabels(c.Labels); err != nil {
		return fmt.Errorf("fleet: Config.Labels: %w", err)
	}
	for _, a := range []struct{ field, addr string }{
		{"Gossip", c.Gossip}, {"Listen", c.Listen}, {"Admin", c.Admin},
		{"AdvertiseGossip", c.AdvertiseGossip}, {"AdvertiseListen", c.AdvertiseListen},
	} {
		if a.addr == "" {
			continue
		}
		host, port, err := net.SplitHostPort(a.addr)
		if err != nil {
			return bad(a.field, fmt.Sprintf("%q", a.addr), "give host:port, as 10.0.0.1:7946 or [fd00::1]:7946")
		}
		if !isPort(port) {
			return bad(a.field, fmt.Sprintf("%q", a.addr), "give a port from 0 to 65535, where 0 is any free one")
		}
		if machine.IsUnspecified(host) && strings.HasPrefix(a.field, "Advertise") {
			return bad(a.field, fmt.Sprintf("%q", a.addr), "give an address that other nodes can reach")
		}
	}
	for _, addr := range c.Join {
		host, port, err := net.SplitHostPort(addr)
		if err != nil || host == "" || !isPort(port) || port == "0" {
			return bad("Join", fmt.Sprintf("%q", addr),
				"give host:port of a node's gossip, as 10.0.0.1:7946 or [fd00::1]:7946")
		}
	}
	for _, d := range []struct {
		field string
		value time.Duration
	}{{"CallTimeout", c.CallTimeout}, {"PurgeAfter", c.PurgeAfter}, {"StabilizationWindow", c.StabilizationWindow}} {
		if d.value < 0 {
			return bad(d.field, d.value, "give a positive duration, or 0 for the default")
		}
	}
	if c.EraseHistoryPrefix != "" && !c.EraseHistory {
		return errors.New("fleet: Config.EraseHistoryPrefix has no effect: add Config.EraseHistory, or leave it out")
	}
	if c.EraseHistory && c.EraseEvery <= 0 {
		return errors.New("fleet: Config.EraseHistory has no effect: add Config.EraseEvery, or leave it out")
	}
	if c.Backups.Every != 0 && c.Backups.Every < time.Minute {
		return bad("Backups.Every", c.Backups.Every, "give at least 1m, or 0 for the default")
	}
	if c.Backups.Rate > 0 && c.Backups.Rate < control.MinRate {
		return bad("Backups.Rate", c.Backups.Rate, "give at least 1MiB")
	}
	if c.Backups.Dir != "" && c.Backups.Store != nil || strings.HasPrefix(c.Backups.Dir, "s3://") {
		return bad("Backups.Dir", c.Backups.Dir, "give either a local folder, or a Store from package fleets3")
	}
	switch b := c.Backups; {
	case b.Continuous != 0 && (b.Continuous < 100*time.Millisecond || b.Continuous > time.Hour):
		return bad("Backups.Continuous", b.Continuous, "give 100ms to 1h, or 0 for no continuous backups")
	case b.Continuous != 0 && b.store() == nil:
		return errors.New("fleet: Config.Backups.Continuous needs a place for the files: set Config.Backups.Dir")
	case b.Continuous != 0 && looksLikeURL.MatchString(b.Dir):
		return bad("Backups.Dir", b.Dir, "give a local directory, or reach any bucket through its S3 API")
	case b.Window != 0 && b.Window < time.Minute:
		return bad("Backups.Window", b.Window, "give at least 1m, or 0 for the default")
	}
	if c.Backups.Keep < 0 {
		return bad("Backups.Keep", c.Backups.Keep, "give 1 or more, or 0 for the default")
	}
	if err := (httpapi.Options{Token: c.AdminToken}).Validate(); err != nil {
		return fmt.Errorf("fleet: Config.AdminToken: %w", err)
	}
	if err := c.validateTLS(); err != nil {
		return err
	}
	if err := c.validateExposure(); err != nil {
		return err
	}
	if err := c.Defaults.Validate(); err != nil {
		return failed(err, "Config.Defaults")
	}
	timeout := c.Defaults.WithDefaults().ElectionTimeout
	for _, t := range c.Types {
		if t.TypeName() == globalindex.ShardType {
			return fmt.Errorf("fleet: Config.Types has the type %q, which is that of the shards of global indexes: choose another name", t.TypeName())
		}
		if d := typedef.Of(t); d != nil && d.Lease() > 0 && d.Lease() >= timeout-engine.LeaseMargin {
			return fmt.Errorf("fleet: the LeaseDrift of type %q is %v, which leaves no time for a lease: keep it more than %v below "+
				"Config.Defaults.ElectionTimeout (%v)", t.TypeName(), d.Lease(), engine.LeaseMargin, timeout)
		}
	}
	return nil
}

var looksLikeURL = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]+:/`)

var validFleetName = regexp.MustCompile(`^[A-Za-z0-9._-]{0,64}$`)

func isPort(text string) bool {
	_, err := strconv.ParseUint(text, 10, 16)
	return err == nil
}

// limits returns the limits that this node was configured with. The settings in the catalog override them.
func (c *Config) limits() planner.Limits {
	l := planner.Defaults()
	l.PurgeAfter, l.StuckAfter = c.PurgeAfter, c.PurgeAfter
	l.StabilizationWindow, l.StabilizationMax = c.StabilizationWindow, 10*c.StabilizationWindow
	l.TrustAfter, l.Cooldown = min(l.TrustAfter, c.StabilizationWindow), min(l.Cooldown, 20*c.StabilizationWindow)
	return l
}

// folder says where the node keeps its data, for messages.
func (c *Config) folder() string {
	if c.InMemory {
		return "in memory"
	}
	return c.DataDir
}

func (c Config) machine() machine.Config {
	return machine.Config{Name: c.Name, DataDir: c.DataDir, Restored: c.Restored, Listen: c.Listen, InMemory: c.InMemory, Logger: c.Logger}
}
