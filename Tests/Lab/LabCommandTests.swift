import Foundation
import Testing

/// `swarmctl lab` itself.
@Suite(.serialized, .enabled(if: getuid() == 0, "a lab needs root")) struct LabCommandTests {
    /// For example after `kill -9` of the lab's first process, or a reboot that keeps the lab's directory.
    @Test func aLabWhoseProcessesDiedIsStartedAnew() throws {
        let first = try Lab(name: "dead", number: 20, managers: 1, workers: 0)
        try first.on("n1", "config", "ls")
        let pid = try String(contentsOfFile: "\(first.folder)/lab.pid", encoding: .utf8)
        let killed = try Command.run(["kill", "-KILL", pid.trimmingCharacters(in: .whitespacesAndNewlines)])
        try #require(killed.status == 0, "\(killed.errors)")
        try first.waitUntil("it is gone") { (try? first.lab("ls")) == nil }
        let second = try Lab(name: "dead", number: 20, managers: 1, workers: 0)
        defer { try? second.down() }
        #expect(try second.on("n1", "node", "ls", "--format", "{{.Hostname}} {{.Status}}") == "n1 Ready")
        // The caller's DOCKER_HOST does not apply on the node.
        let asked = try Command.run(
            ["\(Lab.programs)/swarmctl", "lab", "exec", "--dir", second.folder, "n1", "--", "swarmctl", "node", "ls"],
            environment: ["DOCKER_HOST": "unix:///none.sock"])
        #expect(asked.status == 0, "\(asked.errors)")
    }

    /// `lab exec` also exits with the command's status.
    @Test func aSignalReachesTheCommandOnTheNode() throws {
        let lab = try Lab(name: "signals", number: 20, managers: 1, workers: 0)
        defer { try? lab.down() }
        let command = #"trap "exit 7" "$1"; : > "$2"; while :; do sleep 0.05; done"#
        // A shell's background jobs ignore SIGINT, unless env(1) resets it.
        let script = """
            signal=$1 mark=$2; shift 2
            env --default-signal "$@" "$signal" "$mark" &
            until [ -e "$mark" ]; do sleep 0.05; done
            kill -s "$signal" $!; wait $!
            """
        let exec = ["\(Lab.programs)/swarmctl", "lab", "exec", "--dir", lab.folder, "n1", "--"]
        for signal in ["TERM", "INT", "HUP"] {
            let shell = ["sh", "-c", script, "sh", signal, "\(lab.folder)/\(signal)"]
            let ended = try Command.run(shell + exec + ["sh", "-c", command, "sh"])
            #expect(ended.status == 7, "\(signal): \(ended)")
        }
        #expect(try lab.exec("n1", ["sh", "-c", "kill -s TERM $$"]).status == 128 + SIGTERM)
        let withClosedStreams = ["sh", "-c", #""$@" true >&- 2>&-"#, "sh"] + exec
        #expect(try Command.run(withClosedStreams).status == 0)
    }

    @Test func execStartsInTheCallersDirectory() throws {
        let lab = try Lab(name: "directory", number: 20, managers: 1, workers: 0)
        defer { try? lab.down() }
        let exec = ["\(Lab.programs)/swarmctl", "lab", "exec", "--dir", lab.folder, "n1", "--", "pwd", "-P"]
        #expect(try Command.run(["env", "--chdir=/usr/share"] + exec).output == "/usr/share\n")
    }

    @Test func swarmctlFailsWithoutProc() throws {
        let script = #"mount -t tmpfs none /proc && exec "$0" --version"#
        let result = try Command.run(["unshare", "--mount", "sh", "-c", script, "\(Lab.programs)/swarmctl"])
        #expect(result.status == 1 && result.errors.contains("/proc is not mounted"), "\(result)")
    }
}
