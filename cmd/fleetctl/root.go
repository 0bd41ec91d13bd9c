package main

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// execute runs one command line and returns the exit code.
func execute(ctx context.Context, a *app, args []string) int {
	defer a.close()
	out := &output{Writer: a.out}
	a.out = out
	root := newRoot(a)
	root.SetArgs(negativeLast(root, args))
	root.SetIn(a.in)
	root.SetOut(a.out)
	root.SetErr(a.errs)
	err := root.ExecuteContext(ctx)
	return a.report(ctx, cmp.Or(err, out.err))
}

// negativeLast makes `call orders add -1` work. It moves a negative number and the arguments after it behind --, in their order, so that the
// number is not taken for a flag. The value of a flag stays where it is.
func negativeLast(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find(args)
	if err != nil {
		return args
	}
	valued := make(map[string]bool) // the flags that take the next argument
	for _, flags := range []*pflag.FlagSet{cmd.Flags(), root.PersistentFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			valued["--"+f.Name], valued["-"+f.Shorthand] = f.NoOptDefVal == "", f.NoOptDefVal == ""
		})
	}
	var front, last []string
	for i := 0; i < len(args); i++ {
		arg := args[i]
		dashed := len(arg) > 1 && arg[0] == '-'
		switch {
		case arg == "--":
			last, i = append(last, args[i+1:]...), len(args)
		case dashed && arg[1] >= '0' && arg[1] <= '9', !dashed && last != nil:
			last = append(last, arg)
		case dashed && valued[arg]:
			if i++; i == len(args) {
				return append(front, arg) // it is an error, and must not take -- for its value
			}
			front = append(front, arg, args[i])
		default:
			front = append(front, arg)
		}
	}
	if last == nil {
		return args
	}
	return slices.Concat(front, []string{"--"}, last)
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "fleetctl",
		Short: "Inspect and change a fleet",
		Long: "fleetctl inspects and changes a fleet through the admin API of any one of its nodes. You can refer\n" +
			"to a node by its name or its ID. The output calls each replica of a group a \"member\".\n\n" +
			"Exit codes: 0 success, 1 error, 2 wrong usage, 3 unreachable, 4 not found, 5 unhealthy or check\n" +
			"failed, 6 refused, 7 outcome unknown, 130 interrupted.",
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		Args:              noSuchCommand,
		RunE:              func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		PersistentPreRunE: func(*cobra.Command, []string) error { return a.checkFlags() },
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		remedy := "see " + cmd.CommandPath() + " --help"
		if strings.HasPrefix(err.Error(), "unknown shorthand flag") && cmd.Use != cmd.Name() { // it takes arguments
			remedy += "; for a name that begins with -, write the flags first, then -- and the name"
		}
		return usagef(remedy, "%v", err)
	})
	f := root.PersistentFlags()
	f.StringVar(&a.addr, "addr", "", "admin address of a node, several with commas between them, or the URL of a proxy (default $FLEET_ADDR or "+httpapi.DefaultAddr+")")
	f.StringVarP(&a.output, "output", "o", outputTable, "output format: table or json")
	f.BoolVar(&a.noHeaders, "no-headers", false, "do not print column headings")
	f.DurationVar(&a.timeout, "timeout", 30*time.Second, "timeout for each request")
	f.StringVar(&a.tokenFile, "token-file", "", "file that contains the token for the admin API (default $FLEET_TOKEN_FILE, or the token in $FLEET_TOKEN)")
	f.StringVar(&a.expectFleet, "expect-fleet", "",
		"do nothing unless the fleet has this `name` (default $FLEET_EXPECT_FLEET)")
	f.StringVar(&a.ca, "ca", "", "file with the CA certificate that signed the nodes' certificates; turns on HTTPS (default $FLEET_CA)")
	f.StringVar(&a.cert, "cert", "", "file with the client certificate")
	f.StringVar(&a.key, "key", "", "file with the private key of the client certificate")
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{outputTable, outputJSON}, cobra.ShellCompDirectiveNoFileComp))
	root.AddCommand(
		newStatus(a), newTop(a), newEvents(a), newDoctor(a), newVersion(a), newCompletion(a), newCerts(a), newCall(a), newQuery(a), newWatch(a), newErase(a),
		newSQL(a), newExport(a), newImport(a), newHistory(a), newRewind(a),
		parent("row", "Read and edit one row or one state", newRowGet(a), newRowPut(a), newRowDelete(a)),
		parent("node", "Inspect and change nodes", newNodeList(a), newNodeShow(a), newNodeDrain(a), newNodeUndrain(a), newNodeScrub(a), newNodeForget(a),
			newNodeCheck(a), newNodeWait(a)),
		parent("group", "Inspect and change groups", newGroupList(a), newGroupShow(a), newGroupMembers(a), newGroupState(a), newGroupRows(a), newGroupConfig(a), newGroupAdd(a), newGroupScale(a), newGroupPlace(a), newGroupRemove(a), newGroupTransfer(a), newGroupRecover(a), newGroupSkip(a), newGroupRelease(a)),
		parent("index", "Inspect, verify and rebuild global indexes", newIndex(a)...),
		parent("effect", "Inspect, retry and cancel pending effects", newEffectList(a), newEffectRetry(a), newEffectCancel(a), newEffectSkip(a)),
		parent("timer", "Inspect, retry and cancel timers",
			newTimerList(a), newTimerFailures(a), newTimerRetry(a), newTimerDiscard(a), newTimerCancel(a)),
		parent("message", "Inspect and cancel messages between groups", newMessageList(a), newMessageCancel(a)),
		newBalance(a),
		parent("catalog", "Repair the catalog, the fleet's record of its nodes and groups", newCatalogRecover(a)),
		parent("backup", "Back up groups and restore them", newBackupCreate(a), newBackupInspect(a), newBackupVerify(a), newBackupRestore(a),
			newBackupList(a), newBackupAccept(a), newBackupResumeEffects(a)),
		parent("archive", "List and delete archives, the saved states of removed groups", newArchiveList(a), newArchiveRemove(a)),
		parent("gossip", "Inspect gossip, which nodes use to find each other and detect failures", newGossipMembers(a)),
		parent("log", "Read the log in the data directory of a stopped node", newLogInspect(a), newLogVerify(a)),
	)
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"})
	help.Args = func(_ *cobra.Command, topic []string) error {
		if cmd, rest, _ := root.Find(topic); cmd.HasSubCommands() {
			return noSuchCommand(cmd, rest)
		}
		return nil
	}
	return root
}

// parent returns a command that only has subcommands.
func parent(name, short string, under ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: name, Short: short, Args: noSuchCommand}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var names []string
		for _, c := range under {
			names = append(names, c.Name())
		}
		return usagef("it has "+strings.Join(names, ", "), "%s needs a command", cmd.CommandPath())
	}
	cmd.AddCommand(under...)
	return cmd
}

func noSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	remedy := "see " + cmd.CommandPath() + " --help"
	if cmd.SuggestionsMinimumDistance == 0 {
		cmd.SuggestionsMinimumDistance = 2
	}
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		remedy = "do you mean " + strings.Join(near, " or ") + "?"
	}
	return usagef(remedy, "%s has no command %q", cmd.CommandPath(), args[0])
}

// someArguments requires one or more arguments.
func someArguments(name string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		remedy := "use " + strings.TrimSuffix(cmd.UseLine(), " [flags]")
		if len(args) == 0 {
			return usagef(remedy, "%s needs %s", cmd.CommandPath(), name)
		}
		if slices.Contains(args, "") {
			return usagef(remedy, "%s is empty", name)
		}
		return nil
	}
}

// arguments requires arguments with these names. Names in brackets are optional.
func arguments(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		// The usage line also names the required flags.
		remedy := "use " + strings.TrimSuffix(cmd.UseLine(), " [flags]")
		if len(args) > len(names) {
			return usagef(remedy, "%s does not take %q", cmd.CommandPath(), args[len(names)])
		}
		if len(args) < len(names) && !strings.HasPrefix(names[len(args)], "[") {
			return usagef(remedy, "%s needs %s", cmd.CommandPath(), names[len(args)])
		}
		for i, arg := range args {
			if arg == "" && !strings.HasPrefix(names[i], "[") {
				return usagef(remedy, "%s is empty", names[i])
			}
		}
		return nil
	}
}
