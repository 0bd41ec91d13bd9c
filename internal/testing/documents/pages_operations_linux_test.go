package documents

// awaitHealthy waits up to a minute for doctor to pass. Unlike settled, it does not wait for balancing.
const awaitHealthy = "for i in $(seq 300); do fleetctl doctor > /dev/null && break; sleep 0.2; done"

// operationPages are the runbooks for operators.
var operationPages = part{
	machines: map[string][]page{
		"operator": {
			{path: "docs/operations/running.md", before: map[string]string{"fleetctl status": "settled a b c"}},
			{path: "docs/operations/nodes.md", before: map[string]string{"fleetctl node forget d": "lose d; answer y"}},
			{path: "docs/operations/groups.md", before: map[string]string{
				"fleetctl group add --from": `printf 'eu/ana\neu/bob\n' > names.txt`,
			}},
			{path: "docs/operations/monitoring.md", start: "settled a b c"},
			{path: "docs/operations/background-work.md"},
			{path: "docs/operations/application-bugs.md"},
			{path: "docs/operations/placement.md"},
			{path: "docs/operations/replace.md"},
			{path: "docs/operations/regions.md"},
			{path: "docs/operations/alerts.md"},
			{path: "docs/operations/console.md"},
			{path: "docs/operations/inspect.md"},
			{path: "docs/operations/indexes.md"},
			{path: "docs/operations/erase.md"},
		},
		"backup": {
			{
				path: "docs/operations/backup.md",
				start: "export FLEET_ADDR=127.0.0.1:7910; join=; nodes b; " +
					"for g in orders acme/stock; do fleetctl group add $g --type counter --replicas 1 -y; done",
			},
			{
				path:  "docs/operations/restore.md",
				start: "export FLEET_ADDR=127.0.0.1:7910",
				before: map[string]string{
					// The node that backup.md has started is an empty fleet at the default address.
					"fleetctl backup restore tuesday.backup$": "unset FLEET_ADDR; " + awaitHealthy,
				},
			},
		},
		"continuous": {{
			path: "docs/operations/backup-continuous.md",
			// The machine has no S3 server, and its backup is not ten minutes old.
			start: `join=; local_bucket() { set -- "${@/s3:\/\/bucket//tmp/bucket}"; command "${@/#10m/0s}"; }; ` +
				`fleetd() { local_bucket fleetd "$@"; }; fleetctl() { local_bucket fleetctl "$@"; }`,
			before: map[string]string{
				"fleetctl doctor": awaitHealthy + "; fleetctl group add orders --type counter --replicas 1 -y; " +
					"until fleetctl backup verify s3://bucket/shop; do sleep 0.5; done",
				"fleetctl backup restore s3://bucket/shop$": "export FLEET_ADDR=127.0.0.1:7910; nodes b",
				"fleetctl backup verify":                    "export FLEET_ADDR=127.0.0.1:7920; nodes c",
			},
		}},
		"sql": {
			{path: "docs/operations/sql.md", before: map[string]string{
				"curl localhost:8080/users": "until curl -s localhost:8080; do sleep 0.2; done",
			}},
			{path: "docs/operations/edit.md"},
			{
				path:  "docs/operations/import.md",
				start: `printf 'channel,seq,author,text\nrust,1,bob,hello\nrust,2,eve,"one, two"\n' > posts.csv`,
			},
			{path: "docs/operations/undo.md"},
			{path: "docs/operations/capacity.md"},
		},
		"loss": {{
			path: "docs/operations/lost-nodes.md",
			start: "nodes a b c; for g in orders stock; do fleetctl group add $g --type counter -y; done; " +
				"export FLEET_ADDR=127.0.0.1:7910; settled a b c; cd /root; fleetctl backup create tuesday.backup",
			before: map[string]string{
				"fleetctl node forget a": "lose a; answer y",
				"fleetctl catalog recover --dry-run": "rm -r /tmp/fleet/a; nodes a; fleetctl node wait a; " +
					"fleetctl balance status --wait; lose a c; " +
					"until fleetctl catalog recover --dry-run; do sleep 1; done",
				"fleetctl catalog recover$":     "answer catalog",
				"fleetctl group recover orders": "answer orders",
				"fleetctl group recover --all":  "answer all",
			},
		}},
		"security": {
			{path: "SECURITY.md", before: map[string]string{
				"fleetd run":      "cp -r secrets/a /etc/fleetd; safe_node b 10.0.0.2; safe_node c 10.0.0.3",
				"fleetctl doctor": useSecureFleet + "; settled a b c",
			}},
			{path: "docs/operations/access.md", start: useSecureFleet},
		},
		"deploy": {
			{path: "deploy/README.md", before: map[string]string{
				"scp":     `scp() { cp "${@:1:$#-1}" /root; }`, // all machines are this one
				"useradd": "cd /root",
				"systemctl enable": `systemctl() {
				setpriv --reuid fleetd --regid fleetd --clear-groups $(sed -n 's/^ExecStart=//p' /etc/systemd/system/fleetd.service) 2> /tmp/a.log & }
				install -d -o fleetd /var/lib/fleetd`,
				"export":                 `cd "$OLDPWD"; export FLEET_FLEET=production; safe_node b 10.0.0.2; safe_node c 10.0.0.3`,
				"fleetctl doctor":        "settled a b c",
				"fleetctl node drain a$": "safe_node d 10.0.0.4; fleetctl node wait d",
			}},
			{path: "deploy/Containerfile"},
			{path: "deploy/compose/compose.yaml"},
		},
	},
	notRun: map[string][]string{
		"only names a command, or leaves something to fill in": {
			"fleetctl certs", "fleetctl group show", "fleetctl archive rm NAME",
			"fleetctl sql", "fleetctl export", "fleetctl import", "fleetctl row",
			"fleetctl --addr https://HOST/fleet --token-file secrets/admin.token doctor",
		},
		"is a step of .ci/run": {"go run ./cmd/fleetd demo --for 10m"},
		"calls a type that the reader has written": {
			"fleetctl group rows channel/7 posts --after 41", "fleetctl group rows channel/7 events --reverse --limit 10",
			"fleetctl group rows channel/7 posts --index author --match ann",
			"fleetctl effect ls channel/7 --action export", "fleetctl effect skip channel/7 export 42",
			"fleetctl effect cancel channel/7 --action export", "fleetctl effect cancel order/17 --action notify",
			"fleetctl timer cancel room/42 expire eve", "fleetctl timer cancel room/42 expire --waiting",
			"fleetctl message cancel wallet/ann wallet/bob",
			"fleetctl index wait user email --timeout 30m", "fleetctl index get user email ann@example.com", "fleetctl index duplicates user email",
			"fleetctl index verify user email", "fleetctl index rebuild user email --shards 16", "fleetctl index drop user email",
		},
		"needs a group that a bug has stopped": {"fleetctl group skip --at 17.0 orders", "fleetctl group release orders"},
		"needs a container engine": {
			"docker compose -f deploy/compose/compose.yaml up --build --detach", "docker compose -f deploy/compose/compose.yaml up --build",
			"docker compose -f deploy/compose/compose.yaml exec a /fleetctl status",
			"podman build -t fleetd -f deploy/Containerfile .", "podman run --read-only --cap-drop=all -v fleetd:/data fleetd",
		},
		"is run by the test of deploy/nginx": {"nginx -s reload"},
		"needs a running systemd":            {"systemctl reload fleetd"},
		"needs Kubernetes": {
			`files="ca.pem=secrets/ca.pem gossip.keys=secrets/gossip.keys admin.token=secrets/admin.token"`,
			"kubectl create configmap fleetd --from-literal=FLEET_JOIN_ONLY=true",
			"kubectl describe statefulset fleetd", "kubectl delete pod", "kubectl get pods -o wide",
			"kubectl delete -f deploy/kubernetes/fleetd.yaml -l 'app!=fleetd-policy'",
			"kubectl apply -f deploy/kubernetes/fleetd.yaml -l app=fleetd-policy",
		},
	},
	elsewhere: []string{
		"docs/operations/backup-s3.md", // see TestBackupsInS3
		"docs/operations/rehearsal.md", // see TestRehearsal
	},
}

// useSecureFleet points fleetctl at the fleet of SECURITY.md.
const useSecureFleet = "export FLEET_ADDR=https://10.0.0.2:7900 FLEET_CA=secrets/ca.pem FLEET_TOKEN_FILE=secrets/admin.token"
