package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/pflag"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/daemon/builtin"
	"github.com/raftfleet/raftfleet/internal/daemon/cli"
	"github.com/raftfleet/raftfleet/internal/transport/credentials"
)

// settings configure a node. Each is a flag, an environment variable and a key of the configuration file. A flag overrides
// a variable, and a variable overrides the file.
type settings struct {
	Name                string        `toml:"name"`
	Zone                string        `toml:"zone"`
	Data                string        `toml:"data"`
	InMemory            bool          `toml:"in-memory"`
	Restored            string        `toml:"restored"`
	Gossip              string        `toml:"gossip"`
	Listen              string        `toml:"listen"`
	Insecure            bool          `toml:"insecure"`
	Admin               string        `toml:"admin"`
	AdvertiseGossip     string        `toml:"advertise-gossip"`
	AdvertiseListen     string        `toml:"advertise-listen"`
	AdminTokenFile      string        `toml:"admin-token-file"`
	AdminTLS            bool          `toml:"admin-tls"`
	AdminHosts          addresses     `toml:"admin-hosts"`
	AdminMaxWatches     int           `toml:"admin-max-watches"`
	TLSCert             string        `toml:"tls-cert"`
	TLSKey              string        `toml:"tls-key"`
	TLSCA               string        `toml:"tls-ca"`
	TLSShared           bool          `toml:"tls-shared"`
	GossipKeysFile      string        `toml:"gossip-keys-file"`
	Join                addresses     `toml:"join"`
	JoinOnly            bool          `toml:"join-only"`
	Fleet               string        `toml:"fleet"`
	Weight              int           `toml:"weight"`
	Label               labels        `toml:"label"`
	MemberMemory        cli.ByteCount `toml:"member-memory"`
	PurgeAfter          duration      `toml:"purge-after"`
	StabilizationWindow duration      `toml:"stabilization-window"`
	BackupDir           string        `toml:"backup-dir"`
	BackupContinuous    duration      `toml:"backup-continuous"`
	BackupWindow        duration      `toml:"backup-window"`
	BackupEvery         duration      `toml:"backup-every"`
	BackupKeep          int           `toml:"backup-keep"`
	BackupRate          cli.ByteCount `toml:"backup-rate"`
	BackupRecipients    string        `toml:"backup-recipients"`
	S3CredentialsFile   string        `toml:"s3-credentials-file"`
	S3PartMiB           int           `toml:"s3-part-mib"`
	ScrubEvery          duration      `toml:"scrub-every"`
	EraseEvery          duration      `toml:"erase-every"`
	EraseHistory        bool          `toml:"erase-history"`
	EraseHistoryPrefix  string        `toml:"erase-history-prefix"`
	OverloadDelay       duration      `toml:"overload-delay"`
	SlowCallThreshold   duration      `toml:"slow-call-threshold"`
	SnapshotOnClose     duration      `toml:"snapshot-on-close"`
	Local               bool          `toml:"local"`
	DrainTimeout        duration      `toml:"drain-timeout"`
	LeaveOnShutdown     bool          `toml:"leave-on-shutdown"`
	LogLevel            logLevel      `toml:"log-level"`
	LogFormat           logFormat     `toml:"log-format"`
}

func defaultSettings() settings {
	return settings{
		Zone: "default", Gossip: "127.0.0.1:7946", Listen: "127.0.0.1:7947", Admin: httpapi.DefaultAddr, AdminMaxWatches: httpapi.DefaultMaxWatches, Weight: 1,
		BackupWindow: duration(24 * time.Hour), BackupKeep: 24, BackupRate: 100 << 20, ScrubEvery: duration(24 * time.Hour),
		PurgeAfter: duration(10 * time.Minute), DrainTimeout: duration(30 * time.Second),
		OverloadDelay: duration(250 * time.Millisecond), SnapshotOnClose: duration(5 * time.Second),
		SlowCallThreshold: duration(250 * time.Millisecond),
		LogLevel:          logLevel(slog.LevelInfo), LogFormat: "console",
	}
}

// bind adds a flag for each setting. Its default is the current value.
func (s *settings) bind(f *pflag.FlagSet) {
	f.StringVar(&s.Name, "name", s.Name, "name of the node, unique in the fleet (default: the hostname)")
	f.StringVar(&s.Zone, "zone", s.Zone, "failure domain of the node; the members of a group are spread across zones")
	f.StringVar(&s.Data, "data", s.Data, "data directory of the node; created if missing")
	f.BoolVar(&s.InMemory, "in-memory", s.InMemory, "keep nothing on disk; after a restart, the node joins as a new node")
	f.StringVar(&s.Restored, "restored", s.Restored, "use once after restoring the data directories of all nodes from file-level backups; give all nodes the same value, one not used before, such as today's date")
	f.StringVar(&s.Gossip, "gossip", s.Gossip, "address to listen on for gossip, over UDP and TCP")
	f.StringVar(&s.Listen, "listen", s.Listen, "address to listen on for connections from other nodes")
	f.BoolVar(&s.Insecure, "insecure", s.Insecure, "allow non-loopback addresses without --tls-cert or --gossip-keys-file; anyone who can reach the node can then impersonate a node")
	f.StringVar(&s.Admin, "admin", s.Admin, "address of the admin API; an empty value turns it off")
	f.StringVar(&s.AdvertiseGossip, "advertise-gossip", s.AdvertiseGossip, "address at which other nodes reach --gossip, if it differs")
	f.StringVar(&s.AdvertiseListen, "advertise-listen", s.AdvertiseListen, "address at which other nodes reach --listen, if it differs")
	f.StringVar(&s.AdminTokenFile, "admin-token-file", s.AdminTokenFile, "file with the token for the admin API, or with lines of the form NAME ROLE TOKEN [prefix=TEXT] [rate=N], where ROLE is read, state, state:TYPE,TYPE, edit, edit:TYPE,TYPE, call:TYPE,TYPE or all; required for a non-loopback address")
	f.BoolVar(&s.AdminTLS, "admin-tls", s.AdminTLS, "serve the admin API over HTTPS, using --tls-cert; fleetctl then needs --ca")
	f.Var(&s.AdminHosts, "admin-hosts", "comma-separated host `names` to accept besides localhost when the admin API has no token, such as the name of a proxy")
	f.IntVar(&s.AdminMaxWatches, "admin-max-watches", s.AdminMaxWatches, "maximum number of open watches and waiting commands on the admin API")
	f.StringVar(&s.TLSCert, "tls-cert", s.TLSCert, "PEM file with the node's certificate; it must cover --name and the listen address, for both server and client use")
	f.StringVar(&s.TLSKey, "tls-key", s.TLSKey, "PEM file with the private key of --tls-cert")
	f.StringVar(&s.TLSCA, "tls-ca", s.TLSCA, "PEM file with the CA certificate that signs the certificates of all nodes")
	f.BoolVar(&s.TLSShared, "tls-shared", s.TLSShared, "accept certificates that do not name their node, such as one shared by all nodes; anyone who has one can then impersonate any node")
	f.StringVar(&s.GossipKeysFile, "gossip-keys-file", s.GossipKeysFile, "file with the gossip encryption keys, one base64 key per line; the first key is used to encrypt")
	f.Var(&s.Join, "join", "comma-separated gossip addresses of the nodes that create the fleet; use the same list on all nodes")
	f.BoolVar(&s.JoinOnly, "join-only", s.JoinOnly,
		"never create a fleet, only join one; set it on all nodes once the fleet exists")
	f.StringVar(&s.Fleet, "fleet", s.Fleet,
		"name of the fleet, such as shop-prod; the node joins only a fleet with this name")
	f.IntVar(&s.Weight, "weight", s.Weight, "this node's share of the members, relative to other nodes")
	f.Var(&s.Label, "label", "label for this node, such as disk=ssd, which groups can require and other nodes can look up; can be repeated")
	f.Var(&s.MemberMemory, "member-memory", "memory limit for groups, such as 2GiB; above it, idle groups are unloaded early; 0 means the default")
	f.Lookup("member-memory").DefValue = "a quarter of the memory that the process may use" // the default of fleet.Config
	f.Var(&s.PurgeAfter, "purge-after", "how long a node must be down before its members are replaced")
	f.Var(&s.StabilizationWindow, "stabilization-window", "how long to wait after a node joins or leaves before rebalancing members; 0s means the default")
	f.Lookup("stabilization-window").DefValue = "30s, with --local 2s" // the defaults of fleet.Config
	f.StringVar(&s.BackupDir, "backup-dir", s.BackupDir, "back up the whole fleet regularly to this directory or s3://BUCKET/PREFIX; set it on two or three nodes")
	f.Var(&s.BackupContinuous, "backup-continuous",
		"back up what has changed to --backup-dir at this interval, such as 10s; 0s means never")
	f.Var(&s.BackupWindow, "backup-window", "how far back the continuous backup can restore the fleet")
	f.Var(&s.BackupEvery, "backup-every",
		"interval between scheduled full backups; 0s means 1h, or none with --backup-continuous")
	f.IntVar(&s.BackupKeep, "backup-keep", s.BackupKeep, "number of this node's backups to keep")
	f.StringVar(&s.BackupRecipients, "backup-recipients", s.BackupRecipients, "encrypt scheduled backups for the age public keys in this file")
	f.StringVar(&s.S3CredentialsFile, "s3-credentials-file", s.S3CredentialsFile, "file with S3 credentials for --backup-dir, in the format of ~/.aws/credentials; changes apply without a restart")
	f.IntVar(&s.S3PartMiB, "s3-part-mib", s.S3PartMiB, "part size of S3 uploads in MiB, from 5 to 1024; a backup has at most 10,000 parts, and two are held in memory; 0 means 84, or less under a low memory limit")
	f.Var(&s.BackupRate, "backup-rate", "maximum bytes per second for backups, restores and recoveries through this node; 0 means no limit")
	f.Var(&s.ScrubEvery, "scrub-every", "interval between checks of all this node's data for damage; 0s turns them off")
	f.Var(&s.EraseEvery, "erase-every", "interval between erases of deleted data from the files of all nodes; use the same value on all nodes; 0s turns them off")
	f.BoolVar(&s.EraseHistory, "erase-history", s.EraseHistory, "let each erase of --erase-every first delete the history of objects; use the same value on all nodes")
	f.StringVar(&s.EraseHistoryPrefix, "erase-history-prefix", s.EraseHistoryPrefix, "with --erase-history: only the history of objects whose names start with this prefix")
	f.Var(&s.OverloadDelay, "overload-delay", "target latency under overload; calls that would exceed it are rejected immediately; with 0s they wait instead")
	f.Var(&s.SlowCallThreshold, "slow-call-threshold", "log calls that take at least this long, and list them in fleetctl top; 0s turns this off")
	f.Var(&s.SnapshotOnClose, "snapshot-on-close", "how long a stopping node may spend on snapshots, which save it from replaying commands at its next start; 0s turns them off")
	f.BoolVar(&s.Local, "local", s.Local, "use short timeouts, for a fleet that runs on one machine")
	f.Var(&s.DrainTimeout, "drain-timeout", "how long a stopping node waits for its members to move to other nodes; with 0s they are not moved")
	f.BoolVar(&s.LeaveOnShutdown, "leave-on-shutdown", s.LeaveOnShutdown,
		"for disks that go away with their machines: a stopping node leaves the fleet for good, "+
			"and exits with 0 only if its data is no longer needed")
	f.Var(&s.LogLevel, "log-level", "log level: debug, info, warn or error")
	f.Var(&s.LogFormat, "log-format", "log format: console or json")
}

// flags returns a new set of flags that are bound to s.
func (s *settings) flags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("settings", pflag.ContinueOnError)
	s.bind(flags)
	return flags
}

// environmentName returns the environment variable for a flag.
func environmentName(flag string) string {
	return "FLEET_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// loadSettings reads the file, then the environment, then the flags that were given.
func loadSettings(given *pflag.FlagSet, environment func(string) (string, bool), file string) (settings, error) {
	s := defaultSettings()
	environment = withoutLineEnds(environment)
	if file == "" {
		file, _ = environment("FLEET_CONFIG")
	}
	if file != "" {
		if err := s.readFile(file); err != nil {
			return s, usageError{err}
		}
	}
	var errs []error
	s.flags().VisitAll(func(f *pflag.Flag) {
		variable := environmentName(f.Name)
		if value, ok := environment(variable); ok {
			if err := replace(f, value); err != nil {
				errs = append(errs, fmt.Errorf("environment variable %s is %q: %w", variable, value, err))
			}
		}
		if from := given.Lookup(f.Name); from != nil && from.Changed {
			if err := replace(f, from.Value.String()); err != nil {
				errs = append(errs, fmt.Errorf("--%s is %q: %w", f.Name, from.Value, err))
			}
		}
	})
	if err := errors.Join(errs...); err != nil {
		return s, usageError{err}
	}
	return s, nil
}

// withoutLineEnds removes what a shell leaves at the end of variables that it has read from a file with CRLF. A data folder that was
// created with such a name keeps it: the node would otherwise start empty.
func withoutLineEnds(environment func(string) (string, bool)) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := environment(name)
		trimmed := strings.TrimRight(value, "\r\n")
		if name == environmentName("data") && trimmed != value {
			if _, err := os.Stat(value); !errors.Is(err, fs.ErrNotExist) {
				return value, ok
			}
		}
		return trimmed, ok
	}
}

// replace sets a flag. It replaces a list, instead of adding to it.
func replace(f *pflag.Flag, value string) error {
	switch list := f.Value.(type) {
	case *addresses:
		*list = nil
	case *labels:
		*list = nil
	}
	err := f.Value.Set(value)
	switch {
	case err == nil:
		return nil
	case f.Value.Type() == "int":
		return errors.New("want a number")
	case f.Value.Type() == "bool":
		return errors.New("want true or false")
	}
	return err
}

// readFile reads the configuration file. An unknown key is an error, since it may be misspelled.
func (s *settings) readFile(name string) error {
	b, err := textfile.Read(name)
	if err != nil {
		return fmt.Errorf("configuration file: %w: check --config", err)
	}
	if err := textfile.Check(b); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if err := checkUnits(name, b); err != nil {
		return err
	}
	b = withIntegers(b)
	err = toml.NewDecoder(strings.NewReader(string(b))).DisallowUnknownFields().Decode(s)
	var unknown *toml.StrictMissingError
	if errors.As(err, &unknown) {
		var errs []error
		for _, e := range unknown.Errors {
			row, _ := e.Position()
			errs = append(errs, fmt.Errorf("%s:%d: there is no setting %q: see fleetd run --help", name, row, strings.Join(e.Key(), ".")))
		}
		return errors.Join(errs...)
	}
	var malformed *toml.DecodeError
	if errors.As(err, &malformed) {
		row, _ := malformed.Position()
		return fmt.Errorf("%s:%d: %s", name, row, explain(malformed, b))
	}
	if err != nil {
		return fmt.Errorf("%s: %s", name, strings.TrimPrefix(err.Error(), "toml: "))
	}
	return nil
}

// config returns the configuration of the node.
func (s *settings) config(log *slog.Logger) (fleet.Config, error) {
	c := fleet.Config{
		DataDir: s.Data, InMemory: s.InMemory, Restored: s.Restored, Name: s.Name, Types: builtin.Types(), Join: s.Join,
		FleetName: s.Fleet, JoinOnly: s.JoinOnly,
		Gossip: s.Gossip, Listen: s.Listen, AdvertiseGossip: s.AdvertiseGossip, AdvertiseListen: s.AdvertiseListen,
		SharedCertificate: s.TLSShared, Insecure: s.Insecure, Admin: s.Admin, Weight: s.Weight, Labels: s.Label, MemberMemory: int64(s.MemberMemory), PurgeAfter: time.Duration(s.PurgeAfter), StabilizationWindow: time.Duration(s.StabilizationWindow),
		Backups:    fleet.Backups{Dir: s.BackupDir, Every: time.Duration(s.BackupEvery), Keep: s.BackupKeep, Rate: cmp.Or(int64(s.BackupRate), -1)},
		ScrubEvery: cmp.Or(time.Duration(s.ScrubEvery), -1),
		EraseEvery: time.Duration(s.EraseEvery), EraseHistory: s.EraseHistory, EraseHistoryPrefix: s.EraseHistoryPrefix,
		LeaveOnShutdown: s.LeaveOnShutdown,
		OverloadDelay:   cmp.Or(time.Duration(s.OverloadDelay), -1), SnapshotOnClose: cmp.Or(time.Duration(s.SnapshotOnClose), -1),
		SlowCallThreshold: cmp.Or(time.Duration(s.SlowCallThreshold), -1),
		Local:             s.Local, AdminHosts: s.AdminHosts, AdminMaxWatches: s.AdminMaxWatches, Logger: log,
	}
	switch {
	case s.Data == "" && !s.InMemory:
		return c, usageError{errors.New("no data folder: give --data DIR, or --in-memory to keep nothing on disk")}
	case s.Data != "" && s.InMemory:
		return c, usageError{fmt.Errorf("--data %s and --in-memory cannot be used together", s.Data)}
	case s.Weight < 1:
		return c, usageError{fmt.Errorf("--weight is %d: give 1 to 1000", s.Weight)}
	case s.BackupDir != "" && s.BackupEvery != 0 && s.BackupEvery < duration(time.Minute):
		return c, usageError{fmt.Errorf("--backup-every is %s: give at least 1m", s.BackupEvery)}
	case s.BackupDir != "" && s.BackupKeep < 1:
		return c, usageError{fmt.Errorf("--backup-keep is %d: give 1 or more", s.BackupKeep)}
	case s.PurgeAfter <= 0:
		return c, usageError{fmt.Errorf("--purge-after is %s: give some minutes, so that a node can restart without losing its members", s.PurgeAfter)}
	case s.StabilizationWindow < 0:
		return c, usageError{fmt.Errorf("--stabilization-window is %s: give 0s for the default, or more", s.StabilizationWindow)}
	case s.DrainTimeout == 0 && s.LeaveOnShutdown:
		return c, usageError{errors.New("--leave-on-shutdown needs time to move the replicas: " +
			"set --drain-timeout to 15 s less than the grace period")}
	case s.DrainTimeout < 0:
		return c, usageError{fmt.Errorf("--drain-timeout is %s: give 0s or more", s.DrainTimeout)}
	}
	if err := s.applyBackups(&c.Backups); err != nil {
		return c, usageError{err}
	}
	if err := fleet.CheckZone(s.Zone); err != nil {
		return c, usageError{errors.New("--" + strings.TrimPrefix(err.Error(), "fleet: "))}
	}
	if s.AdminTokenFile != "" {
		token, err := credentials.ReadSecret(s.AdminTokenFile)
		if err != nil {
			return c, usageError{fmt.Errorf("admin token: %w: check --admin-token-file", err)}
		}
		c.AdminToken = strings.TrimRightFunc(string(token), unicode.IsSpace) // errors count the empty lines at the start
		if c.AdminToken == "" {
			return c, usageError{fmt.Errorf("the admin token in %s is empty: write one line into it", s.AdminTokenFile)}
		}
	}
	c.TLSFiles = fleet.TLSFiles{Cert: s.TLSCert, Key: s.TLSKey, CA: s.TLSCA}
	if s.AdminTLS {
		if s.TLSCert == "" {
			return c, usageError{errors.New("--admin-tls needs a certificate: give --tls-cert, --tls-key and --tls-ca")}
		}
		c.AdminTLSFiles = fleet.TLSFiles{Cert: s.TLSCert, Key: s.TLSKey}
	}
	var err error
	if c.Keys, err = gossipKeys(s.GossipKeysFile); err != nil {
		return c, usageError{err}
	}
	if err := c.Validate(); err != nil {
		return c, usageError{err}
	}
	return c, nil
}
