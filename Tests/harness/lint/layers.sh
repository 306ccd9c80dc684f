#!/bin/bash
# Fails when a pure module imports more than it may: no clock, no socket, no global randomness can get in that way.
# Also checks that the folders of Sources depend on each other in one direction.
set -u
cd "$(dirname "$0")/../../.."
pure="Primitives FirewallRules HostCheck ImageContents Dockerfile ClusterModel NodeExchange SettingParsers ClusterMessages Consensus Sealing DurableLog ClusterState LoopCore Placing Orchestration ManagerCore Access Deploying Recovering SourceSchema Following Updating AgentCore Simulation OverlayProtocol NameService"
allowed="$pure DequeModule HashTreeCollections HeapModule OrderedCollections CSodium"
# Matches an import, including attributes and access level.
import='^ *(@[A-Za-z_]+(\([^)]*\))? +)*([a-z]+ +)?import +'
failed=0
for module in $pure; do
    folder=$(echo Sources/*/"$module")
    if [ ! -d "$folder" ]; then
        echo "$0 names the pure module $module, which is gone" >&2
        failed=1
        continue
    fi
    while IFS=: read -r file line text; do
        name=$(echo "$text" | sed -E "s/$import(struct |enum |class |func )?([A-Za-z0-9_]+).*/\\5/")
        case " $allowed " in
        *" $name "*) ;;
        *)
            echo "$file:$line: the pure module $module must not import $name" >&2
            failed=1
            ;;
        esac
    done < <(grep -rnE "$import" "$folder" --include '*.swift' | grep -v /Generated/)
done
# A folder of Sources imports only from itself and from those above it in Package.swift.
later=
for subject in $(sed -nE 's/^    "([A-Za-z]+)": \[.*/\1/p' Package.swift | tac); do
    if [ -n "$later" ] && grep -rnE "$import(${later#|})\$" "Sources/$subject" --include '*.swift' >&2; then
        echo "Sources/$subject must not import from a folder that follows it in Package.swift" >&2
        failed=1
    fi
    for module in "Sources/$subject"/*; do later="$later|${module##*/}"; done
done
# StackClient also serves git and the dashboard, which have no command line and no terminal.
if grep -rnE "${import}ArgumentParser|\bConsole\." Sources/CLI/StackClient >&2; then
    echo "StackClient takes its options as values, and writes to EngineClient.output" >&2
    failed=1
fi
# The dashboard calls the same code as the commands, and that code knows no command line.
commands="ArgumentParser|CommandSupport|[A-Za-z]+Commands|LocalLab|MachineSetup|DockerMigration|RootCommand"
if grep -rnE "$import($commands)\$" Sources/CLI/{SwarmClient,Operations,GitDeploying,Applications,Dashboard} >&2; then
    echo "only modules of commands import ArgumentParser or each other: move what both need to Operations" >&2
    failed=1
fi
# ManagerNode and WorkerNode must not import each other; NodeDaemon and LogReading import both.
if grep -rnE "${import}WorkerNode" Sources/Daemon/ManagerNode >&2; then
    echo "ManagerNode must not import WorkerNode" >&2
    failed=1
fi
# exit(3) runs destructors while other threads still use their objects.
if grep -rnE '^[^/]*\b(_?exit\(|atexit\b)' Sources/CLI --include='*.swift' --exclude=ProcessEnd.swift >&2; then
    echo "swarmctl ends with ProcessEnd.leave" >&2
    failed=1
fi
# A cancelled Task.sleep keeps its memory until its time is over, which adds up in a daemon.
if grep -rnF 'Task.sleep(' Sources --exclude-dir={CLI,Tools} --exclude={Clock,PollTimer}.swift >&2; then
    echo "the daemon's code sleeps with Clock.sleep" >&2
    failed=1
fi
if grep -rnE '^[^/]*`swarmctl ' Sources --include='*.swift' --exclude-dir={CLI,Tools} >&2; then
    echo "the daemon's messages take their commands from Remedy" >&2
    failed=1
fi
exit $failed
